# Builds the files of `make dist` for a tag, and keeps them as artifacts of the run. It publishes nothing.
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  dist:
    name: ${{ matrix.architecture }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    container: debian:12 # a package from the oldest Debian also installs on the later ones
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends git make ca-certificates
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2 # for GCC and CMake
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          .ci/install compile
          make dist
      - name: The tag names the version of the program and of the chart
        run: |
          test "v$(build/quorate version | cut -d ' ' -f 2)" = "$GITHUB_REF_NAME"
          grep -Fx "version: ${GITHUB_REF_NAME#v}" conf/kubernetes/chart/Chart.yaml
      - uses: actions/upload-artifact@v4
        with:
          name: quorate-${{ github.ref_name }}-${{ matrix.architecture }}
          path: build/dist
          if-no-files-found: error
