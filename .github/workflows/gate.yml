name: gate
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  gate:
    uses: ./.github/workflows/parts.yml
  laptop:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-15, windows-2025]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
      # Older than the server needs, so that the first command downloads Node.
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          package-manager-cache: false
      - run: npm run first-run
      - run: npm run pack
      - id: test
        name: ${{ runner.os == 'Windows' && 'npm test (known to fail on Windows; does not block)' || 'npm test' }}
        # The tests of dmq-bullmq also run dmq-queue and dmq/testing.
        run: npm test -- test/unit test/bullmq
        continue-on-error: ${{ runner.os == 'Windows' }}
        # A run that hangs would else reach the limit of the job, which does block.
        timeout-minutes: 45
      - if: runner.os == 'Windows' && steps.test.outcome == 'failure'
        run: echo "::warning::npm test has failed on Windows, where it is not known to pass yet. This does not block the gate."
      - uses: actions/upload-artifact@v7
        if: failure() || steps.test.outcome == 'failure'
        with:
          name: test-logs-${{ matrix.os }}
          path: .dmq/test-logs
          include-hidden-files: true
          if-no-files-found: ignore
