// Checks of arguments. Each throws a TypeError.

/** Rejects a misspelt option, which would otherwise leave its default in force. */
export function checkFields(options: object, known: readonly string[]): void {
  for (const field in options) {
    if (!known.includes(field)) check(false, `unknown option "${field}"; there are ${known.join(', ')}`)
  }
}

export function checkCost(cost: unknown): void {
  check(Number.isSafeInteger(cost) && (cost as number) >= 0, 'a cost is a whole number from 0')
}

export function check(ok: unknown, fault: string): asserts ok {
  if (!ok) throw new TypeError(`cellserver: ${fault}`)
}
