# `make demo` simulates a cluster, `make test` runs all tests. Needs python3-venv, make and git.

UV := $(shell command -v uv || echo .uv/bin/uv)
RUN := .venv/bin/
# Two more than processors, since many tests wait, such as those for etcd and the virtual machine.
PYTEST_WORKERS ?= $(shell expr $$(nproc) + 2)
# A test that takes this long fails with the place where it hangs. The slowest one builds a virtual machine.
HUNG_SECONDS ?= 900
# Two workers with a guest each take the tests in their order. With more guests than processors, deadlines pass.
TWO_GUESTS := -rA -n 2 --dist load --maxschedchunk 1
FUZZ_EXAMPLES ?= 20000
FAULT_SECONDS ?= 240
IMPORT_CASES ?= 1000
TRUTH_PAIRS ?= 400
HISTORIES ?= 2000
STEPS ?= 15
SEED ?= 1
# Options of `python -m bench`, such as --write.
BENCH ?=

.PHONY: demo test prepare-tests test-audit test-reboot test-cluster test-traffic test-verdicts test-nvme test-proofs test-transports test-histories test-real lint check screenshots fuzz truth truth-pairs fault causes meaning bench dist deb rpm test-deb test-rpm apt-repository release clean help

help:
	@echo "make demo            simulate an array and four hosts, and print a link to the web UI"
	@echo "make test            run lint and all tests, including those in a virtual machine"
	@echo "make check           run the quick tests: no virtual machine, browser, etcd, package or demo"
	@echo "make screenshots     run the tests of the web UI, save pictures in tests/ui/pictures, and renew docs/images"
	@echo "make test-proofs     kill the executor at many moments and try every value, in a virtual machine"
	@echo "make lint            check format, style, types and import rules"
	@echo "make test-cluster    run the tests that need a cluster of virtual machines"
	@echo "make test-audit      compare an audit over OpenSSH and of sos reports with the agent in a virtual machine"
	@echo "make test-reboot     reboot a virtual machine with planted faults, and compare with the prediction"
	@echo "make test-verdicts   break real iSCSI in a virtual machine and check what the package says"
	@echo "make test-nvme       break real NVMe/TCP in a virtual machine and compare with direct reads"
	@echo "make test-traffic    delay, drop and take out real iSCSI and NVMe/TCP paths while I/O runs"
	@echo "make test-transports break Fibre Channel, NVMe/FC, NVMe/RDMA and iSER in virtual machines"
	@echo "make test-histories  run random faults and repairs on real Fibre Channel, iSCSI and NVMe/TCP"
	@echo "make test-real       run all test-* targets, go on after a failure, and end with one table"
	@echo "make fuzz            test the parsers and the API with many generated inputs"
	@echo "make truth           run generated histories of SANs and compare every output with the real state"
	@echo "make truth-pairs     do the same for pairs of faults, through the commands and the API of a running demo"
	@echo "make causes          break every part of several simulated SANs and count the causes found"
	@echo "make meaning         import generated files and compare what the multipath of Debian 12 and 13 reads"
	@echo "make fault           kill agents at random while a simulated SAN fails and recovers"
	@echo "make bench           measure the numbers in docs/development/benchmarks.md, in about 35 minutes"
	@echo "make dist            build the wheel and the source distribution in dist/"
	@echo "make deb             build a Debian package for each architecture in dist/"
	@echo "make rpm             build an RPM for each architecture in dist/; needs rpmbuild"
	@echo "make apt-repository  build a signed apt repository of the Debian packages in dist/apt; needs URL=… and KEY=…"
	@echo "make release         build all of the above and their checksums; needs URL=… and KEY=…"
	@echo "make test-deb        install, upgrade and remove the Debian package in a virtual machine"
	@echo "make test-rpm        do the same with the RPM"

# The package contains the web UI, which is built from these files.
UI := $(shell find ui tools/build_ui.py -type f -not -path 'ui/node_modules/*' -not -name schema.d.ts)

.venv/ready: pyproject.toml uv.lock $(UI) | $(UV)
	$(UV) sync --frozen --quiet
	@touch $@

.uv/bin/uv:
	python3 -m venv .uv
	.uv/bin/pip install --quiet --disable-pip-version-check uv==0.13.*

demo: .venv/ready
	$(RUN)pathfleet demo

lint: .venv/ready
	$(RUN)ruff format --check .
	$(RUN)ruff check .
	$(RUN)mypy
	$(RUN)lint-imports --no-cache

test: .venv/ready
	$(MAKE) --no-print-directory -j 2 lint prepare-tests
	$(RUN)pytest -n $(PYTEST_WORKERS) --dist loadgroup --timeout $(HUNG_SECONDS)

# Collecting compiles all modules, which each worker would otherwise do. The workers report its errors.
prepare-tests: .venv/ready
	tools/system_deps
	$(MAKE) --no-print-directory .venv/bin/promtool
	-$(RUN)pytest --collect-only > /dev/null

# One program of the package `prometheus`, which as a whole would start a server. Without it, its tests are skipped.
.venv/bin/promtool: | .venv/ready
	-cd .venv && apt-get download -qq prometheus && dpkg-deb --fsys-tarfile prometheus_*.deb | \
	    tar -x --strip-components 3 -C bin ./usr/bin/promtool; rm -f prometheus_*.deb

test-cluster: .venv/ready
	tools/system_deps
	PATHFLEET_VM_CLUSTER=1 $(RUN)pytest -s tests/vm_cluster

test-nvme: .venv/ready
	tools/system_deps
	PATHFLEET_VM_NVME=1 $(RUN)pytest -s tests/vm/test_nvme.py

test-audit: .venv/ready
	tools/system_deps
	PATHFLEET_VM_AUDIT=1 $(RUN)pytest $(TWO_GUESTS) tests/vm_audit

test-reboot: .venv/ready
	tools/system_deps
	PATHFLEET_VM_REBOOT=1 $(RUN)pytest -s -v tests/vm_reboot

test-verdicts: .venv/ready
	tools/system_deps
	PATHFLEET_VM_VERDICTS=1 $(RUN)pytest $(TWO_GUESTS) tests/vm_verdicts

test-traffic: .venv/ready
	tools/system_deps
	PATHFLEET_VM_TRAFFIC=1 $(RUN)pytest $(TWO_GUESTS) --dist loadgroup tests/vm_traffic

test-proofs: .venv/ready
	tools/system_deps
	PATHFLEET_VM_PROOFS=1 $(RUN)pytest -m proof tests/vm

# The guests of these two targets mostly wait.
test-transports: .venv/ready
	tools/system_deps
	PATHFLEET_VM_SAN=1 $(RUN)pytest -rA -n 2 --dist loadgroup tests/vm_san --ignore tests/vm_san/test_histories.py

test-histories: .venv/ready
	tools/system_deps
	PATHFLEET_VM_SAN=1 PATHFLEET_VM_STEPS=$(STEPS) PATHFLEET_VM_SEED=$(SEED) $(RUN)pytest -rA -n 3 tests/vm_san/test_histories.py

test-real: .venv/ready
	tools/system_deps gpg lintian rpm
	$(RUN)python -m tests.real_parts

# Directories whose tests all start a virtual machine, a browser, other releases or a whole cluster.
SLOW := $(wildcard tests/vm*) tests/ui tests/packaging tests/meaning tests/upgrade tests/fault tests/truth

check: .venv/ready
	$(RUN)pytest -n $(PYTEST_WORKERS) --dist loadgroup --timeout $(HUNG_SECONDS) -m 'not slow' $(addprefix --ignore=,$(SLOW))

screenshots: .venv/ready
	tools/system_deps fonts-inter-variable
	PATHFLEET_SCREENSHOTS=1 $(RUN)pytest -n $(PYTEST_WORKERS) --dist loadgroup tests/ui
	PATHFLEET_SCREENSHOTS=1 $(RUN)pytest tests/ui/tour.py tests/ui/readme_pictures.py

fuzz: .venv/ready
	PATHFLEET_FUZZ_EXAMPLES=$(FUZZ_EXAMPLES) $(RUN)pytest -n $(PYTEST_WORKERS) tests/fuzz tests/api/test_schemathesis.py

truth: .venv/ready
	$(RUN)python -m tests.truth.histories $(HISTORIES) --jobs $$(nproc)

truth-pairs: .venv/ready
	PATHFLEET_TRUTH_PAIRS=$(TRUTH_PAIRS) $(RUN)pytest -n $(PYTEST_WORKERS) tests/truth

causes: .venv/ready
	$(RUN)python -m tests.core.fabric.evaluation

meaning: .venv/ready
	tools/system_deps
	PATHFLEET_IMPORT_CASES=$(IMPORT_CASES) $(RUN)pytest -s tests/meaning

fault: .venv/ready
	PATHFLEET_FAULT_SECONDS=$(FAULT_SECONDS) $(RUN)pytest -s tests/fault

bench: .venv/ready
	tools/system_deps
	$(RUN)python -m bench $(BENCH)

dist: | $(UV)
	$(UV) build

deb: .venv/ready
	$(RUN)python tools/build_deb.py dist amd64 arm64

rpm: .venv/ready
	$(RUN)python tools/build_rpm.py dist x86_64 aarch64

apt-repository: .venv/ready
	$(RUN)python tools/build_repository.py dist "$(URL)" "$(KEY)"

release: .venv/ready
	@test -n "$(URL)" -a -n "$(KEY)" || { echo "usage: make release URL=https://HOST/PATH KEY=FINGERPRINT"; exit 64; }
	rm -rf dist
	$(MAKE) dist deb rpm
	$(MAKE) apt-repository
	cd dist && sha256sum *.deb *.rpm *.whl *.tar.gz > SHA256SUMS
	gpg --local-user "$(KEY)" --armor --detach-sign dist/SHA256SUMS

test-deb: .venv/ready
	tools/system_deps gpg lintian
	PATHFLEET_VM_PACKAGE=1 $(RUN)pytest $(TWO_GUESTS) tests/packaging

test-rpm: .venv/ready
	tools/system_deps rpm
	PATHFLEET_VM_RPM=1 $(RUN)pytest -s tests/packaging/test_rpm.py

clean:
	rm -rf .venv dist .mypy_cache .pytest_cache .ruff_cache .hypothesis
