# Shortcuts. All but dist, compare, latency, algorithms and clients need Go alone; ci installs what it needs (Debian, as root).

FUZZTIME ?= 1000000x

.PHONY: docs build dist licenses test test-all heavy stress race fuzz bench compare latency algorithms plot clients screenshot lint ci

# Without cgo the binaries are static, so that they run in a container that has nothing else. Go would link libc for looking up the
# names of hosts, which it can do by itself.
build:
	CGO_ENABLED=0 go build -o . ./cmd/cellserver ./cmd/cellgate

# What a release consists of: archives for four systems, the Python and Node packages, bills of materials and checksums.
dist:
	.ci/dist

licenses:
	.ci/run licenses

test:
	go test ./...

# One package at a time, so that clusters of real processes have the machine to themselves.
test-all:
	CELLSERVER_ALL=1 go test -p 1 -timeout 30m ./...

heavy:
	CELLSERVER_HEAVY=1 go test -p 1 -timeout 30m ./...

# The default level, with its processes paused at random.
stress:
	.ci/stress

race:
	.ci/run race_units race_server_1 race_server_2

fuzz:
	FUZZTIME=$(FUZZTIME) .ci/run long_fuzz

bench:
	go test -run '^$$' -bench . ./...

# These three make figures of docs/performance.md. bench/README.md says what they need and has the other commands.
compare:
	go run ./bench/compare
	go run ./bench/compare deployed

latency:
	go run ./bench/compare latency -points docs/latency.csv
	go run ./bench/plot -latency docs/latency.csv -out docs/latency.svg

algorithms:
	go run ./bench/compare algorithms

# The plot in docs/reference/algorithms.md.
plot:
	go run ./bench/plot -out docs/algorithms.svg

# The manual's lists of metrics and of cellgate's settings. Two packages write to one page, hence -p 1.
docs:
	CELLSERVER_WRITE_DOCS=1 go test -count=1 -p 1 -run '^TestGeneratedDocs$$' ./cmd/cellserver ./internal/server/metrics ./cmd/cellgate/internal/metrics ./cmd/cellgate/internal/settings

clients:
	compat_test/clients/install
	CELLSERVER_ALL=1 go test -count=1 -run TestClient ./compat_test/clients

# The picture of the console in the docs. It needs Debian's chromium and fonts-roboto-unhinted.
screenshot:
	CELLSERVER_ALL=1 CELLSERVER_SCREENSHOT=$(CURDIR)/docs/console.png go test -count=1 -run '^TestScreenshot$$' ./compat_test/deploy

lint:
	.ci/run format vet foreign_vet staticcheck

ci:
	.ci/run
