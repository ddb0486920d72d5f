const UNITS = ['B', 'KB', 'MB', 'GB', 'TB', 'PB'] as const

/** Text for people: `75.3 MB`; each unit is a thousand times the one before. */
export function sizeText(bytes: number): string {
  const unit = bytes < 1_000 ? 0 : Math.min(UNITS.length - 1, Math.floor(Math.log10(bytes) / 3))
  const value = bytes / 1_000 ** unit
  return `${unit === 0 || value >= 100 ? Math.round(value) : value.toFixed(1)} ${UNITS[unit]}`
}
