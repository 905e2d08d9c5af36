# Gives .ci/run the machine that it asks for. The other workflows call this one.
name: Run

on:
  workflow_call:
    inputs:
      part:
        description: A part of .ci/run full, or nothing for a landing
        type: string
        default: ""

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: rust:1.100-bookworm # Debian 12, as root
      # Tests wait for orphans to go, run Chromium, listen on ::1, and make mounts and namespaces, which
      # Docker's AppArmor profile forbids. .ci/tests.sh reads the capabilities here. buildah needs all.
      options: >-
        --init --shm-size 1g --sysctl net.ipv6.conf.all.disable_ipv6=0
        --cap-add=SYS_ADMIN --cap-add=NET_ADMIN --security-opt apparmor=unconfined
        ${{ inputs.part == 'kubernetes' && '--privileged' || '' }}
    env:
      PART: ${{ inputs.part }}
      # A first push and a forced one have no earlier commit to compare with.
      CELLSERVER_BASE: >-
        ${{ github.event.pull_request.base.sha || (!github.event.created && !github.event.forced && github.event.before) || '' }}
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # tests build earlier releases
          persist-credentials: false
      - name: Let root use the runner's checkout
        run: git config --system --add safe.directory '*'
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Install Python and Maven
        run: |
          micromamba create -q -y -p /opt/tools --override-channels -c conda-forge python=3.15 pip
          micromamba install -q -y -p /opt/tools --override-channels -c conda-forge --no-deps maven
          echo /opt/tools/bin >>"$GITHUB_PATH"
      - name: Keep builds and tools
        if: inputs.part == ''
        uses: actions/cache@v5
        with:
          path: |
            ~/.cache/go-build
            ~/.cache/cellserver-clients
            ~/.cache/cellserver-peers
            ~/go/pkg/mod
          key: tools-${{ hashFiles('go.sum', '.ci/*', 'internal/version/doc.go') }}
      - run: .ci/run ${PART:+full "$PART"}
