// Limits of texts count characters, as JSON Schema does. Some take two units of a string.

export function charactersIn(text: string): number {
  return [...text].length
}

export function firstCharacters(text: string, count: number): string {
  return text.length <= count ? text : [...text.slice(0, 2 * count)].slice(0, count).join('')
}
