// Says to which limits of a call a cost belongs.
import { check, checkCost } from './check.js'
import type { Item } from './limits.js'

/** A number of tokens, or such numbers by the name of a limit or of a policy without its plan. */
export type Cost = number | Readonly<Record<string, number>>

/** Has the option cost replace the estimates: all of them if it is a number. */
export function replaceCosts(items: Item[], cost: Cost): void {
  if (typeof cost === 'number') checkCost(cost)
  for (const [item, tokens] of typeof cost === 'number' ? items.map(each => [each, cost] as const) : byName(items, cost)) {
    item.cost = tokens
    item.hasCost = true
  }
}

/**
 * Returns the limits that a reported cost is for, or throws a TypeError. A bare number is for those whose
 * estimate is not 1, or else for those that were given one, and these must have one name. The others
 * count the call itself.
 */
export function assignCost(items: Item[], cost: Cost): Map<Item, number> {
  if (typeof cost !== 'number') return byName(items, cost)
  checkCost(cost)
  // What the store has said of a policy plays no part, or the same code would throw only in an outage.
  const all = items.filter(item => item.rule?.algorithm !== 'concurrent')
  if (all.length === 1) return new Map<Item, number>().set(all[0] as Item, cost)
  const chosen = [all.filter(item => item.cost !== 1), all.filter(item => item.hasCost)].find(some => some.length > 0) ?? all
  const names = namesOf(chosen.toSorted((a, b) => b.cost - a.cost))
  if (names.length > 1) {
    check(false, `a cost without a name could be for ${names.join(' or ')}, so name its limit, as in { ${names[0]}: ${cost} }`)
  }
  return new Map(chosen.map(item => [item, cost]))
}

function byName(items: Item[], cost: Exclude<Cost, number>): Map<Item, number> {
  // A Map or a promise has no entries, and would pass for no cost at all.
  check(Object.prototype.toString.call(cost) === '[object Object]',
    'a cost is a whole number from 0, or such numbers by name, as in { tokens: 750 }')
  const costs = new Map<Item, number>()
  for (const [name, tokens] of Object.entries(cost)) {
    checkCost(tokens)
    const named = items.filter(item => item.name === (item.argument ? name.toLowerCase() : name))
    // A request that is exempt has no limits, and runs the same code as the others.
    if (named.length === 0 && items.length > 0) {
      check(false, `a cost names ${JSON.stringify(name.slice(0, 80))}, but the call has only ${namesOf(items).join(', ')}`)
    }
    for (const item of named) costs.set(item, tokens)
  }
  return costs
}

function namesOf(items: Item[]): string[] {
  return [...new Set(items.map(item => JSON.stringify(item.name)))]
}
