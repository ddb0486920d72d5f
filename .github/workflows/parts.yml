# Runs `.ci/run` on a fresh machine. The two other workflows call it.
name: parts
on:
  workflow_call:
    inputs:
      parts:
        description: The arguments of .ci/run. Empty for the gate.
        type: string
        default: ''
      runner:
        description: The label of a runner with Linux and Docker.
        type: string
        default: ubuntu-24.04
permissions:
  contents: read
jobs:
  run:
    runs-on: ${{ inputs.runner }}
    # The parts install Debian's packages, and need root for namespaces and small disks.
    container:
      image: node:26-bookworm
      options: --privileged --init --ulimit nofile=524288
    timeout-minutes: 120
    env:
      # The folders that have changed since then choose the gate's cluster tests.
      DMQ_CI_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
    steps:
      - uses: actions/checkout@v5
        with:
          # Tests of upgrades build old releases from their commits.
          fetch-depth: 0
      - uses: actions/setup-go@v6
        with:
          go-version-file: test/harness/clients/franz-go/go.mod
          cache: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
      - name: Install Maven and Python
        run: |
          git config --global --add safe.directory '*'
          apt-get update
          apt-get install -y --no-install-recommends maven iproute2
          micromamba create -y -q -p /opt/python -c conda-forge "python=$(cat .python-version)" pip
          echo /opt/python/bin >>"$GITHUB_PATH"
      - name: .ci/run ${{ inputs.parts }}
        env:
          PARTS: ${{ inputs.parts }}
        shell: bash
        run: |
          read -ra parts <<<"$PARTS"
          .ci/run "${parts[@]}"
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: test-logs-${{ inputs.parts || 'gate' }}
          path: .dmq/test-logs
          include-hidden-files: true
          if-no-files-found: ignore
