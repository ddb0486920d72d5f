// Loaded into a node. Its metrics would miss a peak: they cannot be scraped while a request holds up the event loop.
function logPeak(): void {
  console.log(JSON.stringify({ event: 'memory.peak', bytes: process.resourceUsage().maxRSS * 1024 }))
}

logPeak()
setInterval(logPeak, 500).unref()
