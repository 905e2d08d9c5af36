// These bound each cache, since names and rules may be made of users' data.
const MAX_ENTRIES = 1000
const MAX_TEXT_LENGTH = 256

/** Returns a pure function with a cache of its results. A call that throws is not remembered. */
export function memoize<V>(compute: (text: string) => V): (text: string) => V {
  const cache = new Map<string, V>()
  return text => {
    let value = cache.get(text)
    if (value !== undefined) return value
    value = compute(text)
    if (cache.size >= MAX_ENTRIES) cache.clear()
    if (text.length <= MAX_TEXT_LENGTH) cache.set(text, value)
    return value
  }
}
