.DEFAULT_GOAL := help
.PHONY: help run build install dist deb tarball image test test-all check soak format sim group-sim quorum-sim mutations suites \
  memcached-sim shards-sim settlement-sim messages-sim migration-sim near-cache-sim partitions-sim record-release bench bench-cluster bench-quorum bench-shards bench-drills \
  bench-byzantine bench-failovers bench-partitions bench-upgrade bench-tls bench-migration bench-codec bench-leases bench-near-cache bench-users screenshots deps deps-test deps-test-all deps-check deps-bench clean

define HELP
make run            build without optimization, and start the playground: three proxies, servers, a checked load
make build          build the optimized program, build/quorate
make install        install it with man pages, completion and a systemd unit (PREFIX, DESTDIR)
make deb            build a Debian package in build/; make tarball: an archive for any Linux;
                    make image: a container image. See docs/operating/install.md
make dist           build all three in build/dist (DIST), with checksums and the libraries' licences
make test           run every kind of test, without optimization (ONLY=relay: one part;
                    ONLY=integration/pubsub: one file; ONLY=list lists the parts)
make test-all       make test, then the slow tests (ONLY=slow) and the planted faults (ONLY=mutations)
make check          format, lint, sanitizers, fuzzers, gcc against clang (takes ONLY, too)
make soak           long simulations and fault injection, for hours (ONLY: a part, within an hour)
make format         format the sources
make screenshots    make the pictures in docs/images from a playground and a drill
make sim SEED=n     replay one Raft simulation (VERBOSE=1); also group-sim, quorum-sim (MIX=name)
make memcached-sim SEED=n  replay one simulation of a memcached shard (VERBOSE=1)
make shards-sim SEED=n   replay one simulation of a Redis shard (VERBOSE=1, MIX=name)
make settlement-sim SEED=n   replay one simulation of the commands in flight at failovers (VERBOSE=1)
make migration-sim SEED=n   replay one simulation of migrations (VERBOSE=1)
make messages-sim SEED=n     replay one simulation of subscribers in a failover (VERBOSE=1)
make near-cache-sim SEED=n   replay one simulation of the near cache (VERBOSE=1)
make partitions-sim SEED=n   replay one scenario of cut links (VERBOSE=1)
make mutations      plant bugs in Raft, storage, replication, shards and migrations, and show which tests find them
make suites         run the test suites of Redis, memcached and redis-py, and real applications,
                    through quorate (more than 80 min)
make record-release keep the files and frames of this version in tests/releases/, for a release
make bench          compare with nutcracker and haproxy (40 min; BENCH=quick: 3 min;
                    BENCH=check: only check that the instructions per request did not grow)
make bench-cluster  measure a cluster: changes per second, failover times (20 min)
make bench-quorum   measure a quorum pool: cost, failover times, lost writes, steady states (150 min)
make bench-byzantine  compare the cost of a byzantine pool with that of a quorum pool (2 min)
make bench-shards   measure pools with replicas: lost writes, cost, failover times (15 min)
make bench-drills   run the same drills against Sentinel, Redis Cluster and quorate (6 min)
make bench-failovers  count what real clients and job queues see of 140 failovers; needs root (75 min)
make bench-partitions  cut single links of Sentinel, Redis Cluster and quorate; needs root (5 min)
make bench-upgrade  compare a quiet minute with one of ten upgrades and ten reloads (2 min)
make bench-tls      compare the price of TLS with HAProxy's and stunnel's (8 min)
make bench-migration  move a million keys under load, beside redis-cli --cluster reshard (5 min)
make bench-codec    measure compression and encryption: the servers' memory, the proxy's CPU time (4 min)
make bench-leases   count the stale reads and database queries of a real application, with and without leases (3 min)
make bench-users    compare a pool of several users with a pool of one (2 min)
make bench-near-cache  the part of make bench with a Zipf load, with and without the near cache (5 min)
make deps           install the Debian packages for building; deps-test: also those for the tests
make clean          delete all build folders
endef

# Debian has nutcracker and haproxy in /usr/sbin, which is only in the PATH of root.
export PATH := $(PATH):/usr/sbin
PYTHON := /usr/bin/python3 -B
RELEASE := cmake --preset release > /dev/null && cmake --build build --target
SIMULATE := --seed $(or $(SEED),1) $(if $(MIX),--mix $(MIX)) $(if $(VERBOSE),--verbose)
MEASURE := --build build --mode $(or $(BENCH),full)
NEAR_CACHE_BENCH := $(RELEASE) quorate zipf_load && $(PYTHON) bench/near_cache $(MEASURE)
# With PROGRAM=path, the packages take that program and nothing is compiled.
BUILT := $(if $(PROGRAM),,build)
PACKED := "$(or $(patsubst ~/%,$(HOME)/%,$(PROGRAM)),build/quorate)"
DIST ?= build/dist
IMAGE ?= quorate:$(word 2,$(shell $(PACKED) version))
IMAGE_BUILDER ?= $(firstword $(foreach one,docker podman buildah,$(if $(shell command -v $(one)),$(one))))

help:
	@: $(info $(HELP))
run: deps
	cmake --preset unoptimized > /dev/null
	cmake --build build-unoptimized --target quorate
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
test test-all: %: deps-%
	@tests/run $@ $(ONLY)
check: deps-check
	@tests/check $(ONLY)
soak: deps-test-all deps-check
	@tests/soak $(ONLY)
format: deps-check
	@git ls-files '*.h' '*.cpp' | xargs clang-format -i
sim:
	@$(RELEASE) raft_simulation >&2 && build/raft_simulation $(SIMULATE)
group-sim quorum-sim memcached-sim shards-sim settlement-sim messages-sim migration-sim partitions-sim: %-sim:
	@$(RELEASE) $*_simulation >&2 && build/$*_simulation $(SIMULATE)
near-cache-sim:
	@$(RELEASE) near_cache_simulation >&2 && build/near_cache_simulation $(SIMULATE)
mutations: deps-test
	$(RELEASE) mutations quorum_mutations && build/mutations && build/quorum_mutations
	$(RELEASE) memcached_mutations && build/memcached_mutations
	$(RELEASE) shards_mutations && build/shards_mutations
	$(RELEASE) settlement_mutations && build/settlement_mutations
	$(RELEASE) migration_mutations && build/migration_mutations
	$(RELEASE) messages_mutations && build/messages_mutations
	$(RELEASE) near_cache_mutations && build/near_cache_mutations
suites: deps-test build
	@.ci/install suites
	@failed=0; for suite in redis memcached redis_py; do QUORATE=$(CURDIR)/build/quorate \
	  $(PYTHON) tests/suites/$${suite}_suite.py --sources build/suites || failed=1; done; \
	for suite in applications codec finding_proxies queues quorum_queues; do QUORATE=$(CURDIR)/build/quorate \
	  $(PYTHON) tests/suites/$${suite}_suite.py || failed=1; done; exit $$failed
screenshots: deps-test $(BUILT)
	QUORATE=$(PACKED) tests/run_integration screenshots
record-release: deps-test build
	QUORATE=build/quorate tests/run_integration record_release
bench: deps-bench
	$(RELEASE) quorate memcached_load placement_bench && $(PYTHON) bench/side_by_side $(MEASURE)
	$(if $(filter check,$(BENCH)),,$(NEAR_CACHE_BENCH))
bench-near-cache: deps-bench
	$(NEAR_CACHE_BENCH)
bench-cluster bench-quorum bench-shards: bench-%: deps-bench
	$(RELEASE) quorate quorum_load memcached_load commands_load && $(PYTHON) bench/$* $(MEASURE)
bench-byzantine bench-codec bench-drills bench-leases bench-partitions bench-upgrade bench-users: bench-%: deps-bench
	$(RELEASE) quorate && $(PYTHON) bench/$* $(MEASURE)
# Sentinel and Redis Cluster mostly wait for their timers, so they run at the same time.
bench-failovers: deps-bench build
	@.ci/install suites
	echo sentinel cluster | xargs -n 1 -P 2 $(PYTHON) bench/failovers $(MEASURE)
	$(PYTHON) bench/failovers $(MEASURE) all
bench-tls: deps-bench
	$(RELEASE) quorate tls_load memcached_load && $(PYTHON) bench/tls $(MEASURE)
bench-migration: deps-bench
	$(RELEASE) quorate migration_load && $(PYTHON) bench/migration $(MEASURE)
deps:
	@.ci/install build
deps-test: deps
	@.ci/install test
deps-test-all deps-check deps-bench: deps-%: deps-test
	@.ci/install $*
clean:
	rm -rf build build-*
