.DEFAULT_GOAL := help
.PHONY: help run build install dist deb tarball image test test-all check soak coverage format sim \
  model-check mutations suites docs screenshots record-release bench deps deps-test clean

define HELP
make run            build without optimization, and start the playground: three proxies, servers, a checked load
make build          build the optimized program, build/quorate
make install        install it with man pages, completion and a systemd unit (PREFIX, DESTDIR)
make deb            build a Debian package in build/; make tarball: an archive for any Linux;
                    make image: a container image. See docs/operating/install.md
make dist           build all three and the Helm chart in build/dist (DIST), with checksums and an SBOM
make test           run every kind of test, without optimization (ONLY=relay: one part;
                    ONLY=integration/pubsub: one file; ONLY=list lists the parts)
make test-all       make test, then the slow cases (ONLY=slow), many seeds (ONLY=simulation)
                    and the planted faults (ONLY=mutations)
make check          format, lint, sanitizers, fuzzers, gcc against clang (takes ONLY, too)
make soak           long simulations and fault injection, for hours (ONLY=part, MINUTES=n, SEED=n)
make coverage       the lines of each folder that `make test` reaches (takes its ONLY)
make format         format the sources
make sim NAME=raft SEED=n
                    replay one simulation (VERBOSE=1, MIX=name). NAME is one of:
                    $(SIMULATIONS)
make model-check    search the failover of Redis shards: for the planted bugs, then with every
                    placement of two faults, and of three for an hour (MINUTES=n; FAULTS=2: only
                    two faults; REPLAY=path: one run, with its events)
make mutations      plant bugs in the protocols, and show which tests find them
make suites         run the test suites of Redis, memcached and redis-py, and real applications,
                    through quorate (more than 80 min)
make bench          compare with nutcracker and haproxy (35 min; BENCH=quick: 3 min;
                    BENCH=check: only check that the instructions per request did not grow)
make bench NAME=tls run another benchmark of docs/reference/benchmarks.md. NAME is one of:
                    $(BENCHMARKS)
make docs           build the documents as a site with search, in build/site
make screenshots    make the pictures in docs/images from a playground and a drill
make record-release keep the files and frames of this version in tests/releases/, for a release
make deps           install the packages for building, on Debian 12 or 13; deps-test: also for the tests
make clean          delete all build folders
endef

# build-servers/bin has GCC, CMake and Node.js if the system's are too old. See .ci/install.
# Debian has nutcracker and haproxy in /usr/sbin, which is only in the PATH of root.
export PATH := $(CURDIR)/build-servers/bin:$(PATH):/usr/sbin
# The tests need Redis 7.0. On Debian 13, `make deps-test` unpacks it there.
test test-all check soak coverage suites: PATH := $(CURDIR)/build-servers/redis-7.0/usr/bin:$(PATH)
PYTHON := /usr/bin/python3 -B
RELEASE := conf/cmake/build release
SIMULATIONS := $(sort $(patsubst tests/simulation/%/main.cpp,%,$(wildcard tests/simulation/*/main.cpp)))
BENCHMARKS := $(sort $(patsubst bench/%/__main__.py,%,$(wildcard bench/*/__main__.py)))
# Only the command line sets NAME. Some shells export one.
NAME :=
# $(call name,DEFAULT,CHOICES) is NAME or the default. Another name stops make.
name = $(or $(filter $(or $(NAME),$1),$2),$(error NAME takes one of: $2))
MEASURE := --build build --mode $(or $(BENCH),full)
# The programs that a benchmark needs beside quorate.
LOADS.side_by_side := memcached_load placement_bench
LOADS.near_cache := zipf_load
LOADS.cluster := quorum_load memcached_load commands_load
LOADS.quorum := $(LOADS.cluster)
LOADS.shards := $(LOADS.cluster)
LOADS.tls := tls_load memcached_load
LOADS.migration := migration_load
LOADS.sidecars := observer_load
LOADS.warming := cache_load
LOADS.zones := repeat_load delay_relay commands_load
# With PROGRAM=path, the packages take that program and nothing is compiled.
BUILT := $(if $(PROGRAM),,build)
PACKED := "$(or $(patsubst ~/%,$(HOME)/%,$(PROGRAM)),build/quorate)"
DIST ?= build/dist
IMAGE ?= quorate:$(word 2,$(shell $(PACKED) version))
IMAGE_BUILDER ?= $(firstword $(foreach one,docker podman buildah,$(if $(shell command -v $(one)),$(one))))

help:
	@: $(info $(HELP))
run: deps
	conf/cmake/build unoptimized quorate
	@echo 'This build is unoptimized. To deploy or measure quorate, use `make build`.'
	build-unoptimized/quorate playground
build:
	$(RELEASE) quorate
install: $(BUILT)
	@conf/packaging/install $(PACKED)
dist: $(BUILT)
	@conf/packaging/dist $(PACKED) "$(patsubst ~/%,$(HOME)/%,$(DIST))"
deb tarball: $(BUILT)
	@conf/packaging/$@ $(PACKED) build
# The format of OCI has no HEALTHCHECK.
image: $(BUILT)
	@conf/container/image $(PACKED) build
	BUILDAH_FORMAT=docker $(or $(IMAGE_BUILDER),$(error install docker, podman or buildah)) build \
	  -t $(IMAGE) -f build/image/Containerfile build/image
test: deps-test
	@tests/run test $(ONLY)
test-all: deps-test
	@.ci/install test-all
	@tests/run test-all $(ONLY)
check: deps-test
	@.ci/install check
	@tests/check $(ONLY)
soak: deps-test
	@.ci/install test-all && .ci/install check
	@tests/soak $(ONLY)
coverage: deps-test
	@.ci/install coverage
	@tests/coverage $(ONLY)
format:
	@.ci/install check
	@tests/format
sim: SIMULATION = $(call name,raft,$(SIMULATIONS))_simulation
sim:
	@$(RELEASE) $(SIMULATION) >&2
	@build/$(SIMULATION) --seed $(or $(SEED),1) $(if $(MIX),--mix $(MIX)) $(if $(VERBOSE),--verbose)
model-check: deps
	@$(RELEASE) shards_simulation >&2
ifdef REPLAY
	@build/shards_simulation --search --path $(REPLAY) --verbose
else
ifndef FAULTS
	@$(RELEASE) shards_mutations >&2
	@build/shards_mutations --search
endif
	@build/shards_simulation --search --faults $(or $(FAULTS),3) --seconds $$((60 * $(or $(MINUTES),60)))
endif
mutations: deps-test
	@tests/soak mutations
suites: deps-test build
	@.ci/install suites
	@failed=0; for suite in redis memcached redis_py; do QUORATE=$(CURDIR)/build/quorate \
	  $(PYTHON) tests/suites/$${suite}_suite.py --sources build/suites || failed=1; done; \
	for suite in applications advise client_examples codec finding_proxies queues quorum_queues; do QUORATE=$(CURDIR)/build/quorate \
	  $(PYTHON) tests/suites/$${suite}_suite.py || failed=1; done; exit $$failed
docs:
	@.ci/install docs
	conf/site/build build/site
	@echo 'To read it at http://127.0.0.1:8000, run: python3 -m http.server -b 127.0.0.1 -d build/site'
screenshots: deps-test $(BUILT)
	QUORATE=$(PACKED) tests/run_integration screenshots
record-release: deps-test build
	QUORATE=build/quorate tests/run_integration record_release
bench: BENCHMARK = $(call name,side_by_side,$(BENCHMARKS))
bench: deps-test
	@.ci/install bench
	$(RELEASE) quorate $(LOADS.$(BENCHMARK))
ifeq ($(NAME),failovers)  # Sentinel and Redis Cluster mostly wait for their timers, so they run at the same time.
	@.ci/install suites
	echo sentinel cluster | xargs -n 1 -P 2 $(PYTHON) bench/failovers $(MEASURE)
	$(PYTHON) bench/failovers $(MEASURE) all
else
	$(PYTHON) bench/$(BENCHMARK) $(MEASURE)
endif
deps:
	@.ci/install build
deps-test: deps
	@.ci/install test
clean:
	rm -rf build build-*
