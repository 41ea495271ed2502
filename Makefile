# `make demo` simulates a cluster, `make test` tests it, `make help` lists the rest. Needs Python, Node.js 26, make and git.

UV := $(shell command -v uv || echo .uv/bin/uv)
RUN := .venv/bin/
# Without Python 3.15, uv takes another that the packages support, such as that of the distribution.
UV_PYTHON ?= $(shell python3.15 -c '' 2>/dev/null && echo 3.15)
# Two more than processors, since many tests wait, such as those for etcd and the virtual machine.
PYTEST_WORKERS ?= $(shell expr $$(nproc) + 2)
# A test that takes this long fails with the place where it hangs. The set-up of a guest does not count.
HUNG_SECONDS ?= 900
LONG_HUNG_SECONDS ?= 2400
QUICK_LEVEL = --timeout $(HUNG_SECONDS) -m '(quick or not system) and not real'
SYSTEM_LEVEL = --timeout $(HUNG_SECONDS) --dist loadgroup -m 'system and not (quick or long or real)'
# The guests and their package. These run apart from the other tests, since a guest needs a whole processor.
WITH_GUESTS := tests/vm tests/packaging
# The slower tests that every change must pass. The guest takes longest, so it comes first, and then a short test,
# which its worker also reserves.
GATE := tests/packaging/test_first_page.py tests/upgrade/test_data.py $(wildcard tests/upgrade/test_*troubles*.py)
GATE += tests/ui/test_jobs.py tests/truth/test_chapters.py tests/truth/test_consent.py
FUZZ_EXAMPLES ?= 20000
FAULT_SECONDS ?= 240
IMPORT_CASES ?= 1000
TRUTH_PAIRS ?= 400
HISTORIES ?= 2000
# The first seed of an earlier `make truth`, to repeat it.
FIRST ?=
SEED ?= 1
MUTATIONS ?= 100
PRETTIER := node_modules/.bin/prettier --cache --log-level warn src *.ts *.js
# Options of `python -m bench`, such as --write.
BENCH ?=
# Options of tools/system_deps.
DEPS :=

.PHONY: help demo format lint check test test-gate test-system test-long test-real
.PHONY: truth truth-pairs causes meaning fuzz fault mutations bench
.PHONY: dist deb rpm apt-repository release screenshots prepare-tests clean

help:
	@echo "Daily work:"
	@echo "  make demo          simulate an array and four hosts, and print a link to the web UI"
	@echo "  make format        format the Python code and the web UI"
	@echo "  make lint          check format, style, types and import rules"
	@echo "  make check         run only the quick tests"
	@echo "  make test          set everything up, and run lint and the quick tests"
	@echo "  make test-gate     run the few slower tests that every change must pass too"
	@echo "Before a larger change is done:"
	@echo "  make test-system   run the slower tests: browser, etcd, the last release, package and virtual machines"
	@echo "  make test-long     run the long simulations, such as nights, crash loops and a year"
	@echo "  make test-real     break real SANs in virtual machines, for hours; PART='deb nvme' runs only these"
	@echo "  make screenshots   save pictures of the web UI in tests/ui/pictures, and renew docs/images"
	@echo "Searches and measurements (docs/development/tests.md):"
	@echo "  make truth         run generated histories of SANs, and compare every output with the real state"
	@echo "  make bench         measure the numbers in docs/development/benchmarks.md"
	@echo "  also truth-pairs, causes, meaning, fuzz, fault and mutations"
	@echo "Builds (docs/development/release.md):"
	@echo "  make dist          build the wheel and the source distribution in dist/"
	@echo "  make deb           build a Debian package for each architecture in dist/; make rpm does the same for RPMs"
	@echo "  make release       build all of these, their checksums and an apt-repository; needs URL=… and KEY=…"
	@echo "Set-up:"
	@echo "  make prepare-tests do only the set-up of the tests"
	@echo "  make clean         remove .venv, dist/ and caches"

# The package contains the web UI, which is built from these files.
UI := $(shell find ui tools/build_ui.py -type f -not -path 'ui/node_modules/*' -not -name schema.d.ts)

.venv/ready: pyproject.toml uv.lock $(UI) | $(UV)
	$(UV) sync --frozen --quiet $(UV_PYTHON:%=--python %)
	@touch $@

.uv/bin/uv:
	python3 -m venv .uv
	.uv/bin/pip install --quiet --disable-pip-version-check uv==0.14.*

demo: .venv/ready
	$(RUN)pathfleet demo

lint: .venv/ready
	$(RUN)ruff format --check .
	$(RUN)ruff check .
	cd ui && $(PRETTIER) --check
	$(RUN)mypy
	$(RUN)lint-imports --no-cache

format: .venv/ready
	$(RUN)ruff format .
	cd ui && $(PRETTIER) --write

check: .venv/ready
	seq -f '--shard=%g/$(PYTEST_WORKERS)' $(PYTEST_WORKERS) | xargs -n 1 -P 0 $(RUN)pytest -q $(QUICK_LEVEL)

test: .venv/ready
	$(MAKE) --no-print-directory -j 2 lint prepare-tests DEPS=--quick
	$(MAKE) --no-print-directory check

test-gate: .venv/ready
	tools/system_deps
	$(RUN)pytest -n $(PYTEST_WORKERS) --timeout $(HUNG_SECONDS) --dist load --maxschedchunk 1 -m 'not quick' $(GATE)

test-system: .venv/ready
	tools/system_deps
	$(MAKE) --no-print-directory .venv/bin/promtool
	$(RUN)pytest -n 2 $(SYSTEM_LEVEL) $(WITH_GUESTS)
	$(RUN)pytest -n $(PYTEST_WORKERS) $(SYSTEM_LEVEL) $(WITH_GUESTS:%=--ignore %)

test-long: .venv/ready
	tools/system_deps
	$(RUN)pytest -n $(PYTEST_WORKERS) --timeout $(LONG_HUNG_SECONDS) --dist loadgroup -m 'long and not quick'

test-real: .venv/ready
	$(RUN)python -m tests.real_parts $(PART)

# It compiles the source, which each worker would otherwise do.
prepare-tests: .venv/ready
	tools/system_deps $(DEPS)
	$(MAKE) --no-print-directory .venv/bin/promtool
	$(RUN)python -m compileall -q src

# Debian 12 has it only in the package `prometheus`, which as a whole would start a server. Without it, its tests are skipped.
.venv/bin/promtool: | .venv/ready
	-cd .venv && { apt-get download -qq promtool 2>/dev/null || apt-get download -qq prometheus; } && \
	    dpkg-deb --fsys-tarfile prom*.deb | tar -x --strip-components 3 -C bin ./usr/bin/promtool; rm -f prom*.deb

screenshots: .venv/ready
	tools/system_deps fonts-inter-variable
	PATHFLEET_SCREENSHOTS=1 $(RUN)pytest -n $(PYTEST_WORKERS) --dist loadgroup tests/ui
	PATHFLEET_SCREENSHOTS=1 $(RUN)pytest tests/ui/tour.py tests/ui/readme_pictures.py

fuzz: .venv/ready
	PATHFLEET_FUZZ_EXAMPLES=$(FUZZ_EXAMPLES) $(RUN)pytest -n $(PYTEST_WORKERS) tests/fuzz tests/api/server/test_schemathesis.py

truth: .venv/ready
	tools/system_deps --quick
	$(RUN)python -m tests.truth.histories $(HISTORIES) $(FIRST:%=--first %) --jobs $$(nproc)

truth-pairs: .venv/ready
	tools/system_deps --quick
	PATHFLEET_TRUTH_PAIRS=$(TRUTH_PAIRS) $(RUN)pytest -n $(PYTEST_WORKERS) tests/truth

causes: .venv/ready
	$(RUN)python -m tests.core.fabric.evaluation

meaning: .venv/ready
	tools/system_deps
	PATHFLEET_IMPORT_CASES=$(IMPORT_CASES) $(RUN)pytest -s tests/meaning

fault: .venv/ready
	tools/system_deps --quick
	PATHFLEET_FAULT_SECONDS=$(FAULT_SECONDS) $(RUN)pytest -s tests/fault

mutations: .venv/ready
	$(UV) run --no-sync --with cosmic-ray==8.10.0 python tools/mutations.py $(MUTATIONS) --seed $(SEED)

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

clean:
	rm -rf .venv dist .mypy_cache .pytest_cache .ruff_cache .hypothesis
