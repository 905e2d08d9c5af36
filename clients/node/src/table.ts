/** How many entries are compared to evict one. */
const SAMPLES = 8

/** A map of bounded size. To make room, it forgets the least valuable of a few entries. */
export class Table<V> {
  readonly #entries = new Map<string, V>()
  readonly #size: number
  readonly #worth: (value: V, now: number) => number
  #cursor: Iterator<[string, V], undefined> | undefined

  constructor(size: number, worth: (value: V, now: number) => number) {
    this.#size = size
    this.#worth = worth
  }

  get isEmpty(): boolean {
    return this.#entries.size === 0
  }

  get(key: string): V | undefined {
    return this.#entries.get(key)
  }

  values(): Iterable<V> {
    return this.#entries.values()
  }

  set(key: string, value: V): void {
    if (this.#entries.size >= this.#size && !this.#entries.has(key)) this.#evict(Date.now())
    this.#entries.set(key, value)
  }

  delete(key: string): void {
    this.#entries.delete(key)
  }

  #evict(now: number): void {
    let victim = '', least = Infinity
    for (let i = 0; i < SAMPLES && least > 0; i++) {
      const entry = this.#cursor?.next().value ?? (this.#cursor = this.#entries.entries()).next().value
      if (!entry) break
      const worth = this.#worth(entry[1], now)
      if (worth < least) [victim, least] = [entry[0], worth]
    }
    this.#entries.delete(victim)
  }
}
