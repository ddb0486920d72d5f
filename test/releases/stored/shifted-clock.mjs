// Preloaded into the processes that open the data of a release. Their date goes on from the moment at which that data was
// saved, so no retention, lock or token has run out, whenever the test runs.
const shiftMs = Number(process.env.DMQ_TEST_CLOCK_SHIFT_MS)
const { now } = Date
Date.now = () => now() + shiftMs
globalThis.Date = new Proxy(Date, {
  construct: (target, args) => new target(...(args.length === 0 ? [Date.now()] : args)),
})
