// What callers pass to say which limits apply, and its validation.
import { check, checkCost, checkFields } from './check.js'
import type { Decision, Status } from './decision.js'
import { type Key, readKey } from './key.js'
import type { Log } from './log.js'
import { memoize } from './memo.js'
import { invalidRule, parseRule, type Rule } from './rule.js'

/** How a limit decides when the store does not: by a count in this process, allow, or refuse. */
export type FailureMode = 'local' | 'open' | 'closed'

/** A limit whose rule the caller sends. */
export interface Limit {
  /** Names the limit in stored keys and headers. Limits with different names share nothing. */
  name: string
  /** Such as "100/1m burst 20", "5/15m log" or "10000/month@Europe/Berlin". */
  rule: string
  /** The tokens that a check takes; 1 by default. With 0, it is refused only while overdrawn. */
  cost?: number
  /** The default is "local". */
  fail?: FailureMode
  /** The caller whose limit this is. By default it is the key of the call. */
  key?: Key
}

/** Limits that the server keeps in its policy file. */
export interface Policy {
  /** "api", or with a plan "api:pro". */
  policy: string
  /** The tokens that a check takes; 1 by default. With 0, it is refused once nothing is left. */
  cost?: number
  /**
   * Decides if the store fails before it has told this Limiter the policy's limits: "closed" (the
   * default), "open", or a rule to count by in this process.
   */
  fallback?: string
  /**
   * The failure mode of the fallback. With "closed", its rule counts only in a Limiter without a
   * URL, as in tests, and an outage refuses the call.
   */
  fail?: FailureMode
  /** The caller whose policy this is. By default it is the key of the call. */
  key?: Key
}

/** One or more limits and policies. A string is the name of a policy. */
export type Limits = Limit | Policy | string | readonly (Limit | Policy | string)[]

/** One caller's limit in one call. */
export interface Limited {
  /** For a policy, in lower case and without the plan. */
  name: string
  /** The caller. */
  id: string
  /** For a policy, its fallback. */
  rule: Rule | undefined
  cost: number
  fail: FailureMode
}
/** hasCost says that the cost is not the default. */
export type LimitItem = Limited & { rule: Rule; argument: undefined; hasCost: boolean }
export type PolicyItem = Limited & { argument: string; hasCost: boolean }
/** A valid Limit or Policy, with its defaults. */
export type Item = LimitItem | PolicyItem

export function isPolicy(item: Item): item is PolicyItem {
  return item.argument !== undefined
}

/** Returns the index of the item that a limit in the call's decision belongs to. */
export function indexOf({ name, key, rule }: Status, items: Item[]): number {
  return items.findIndex(item => item.id === key && (isPolicy(item)
    ? (rule ? name.startsWith(`${item.name}/`) : name === item.name)
    : name === item.name && rule === item.rule.text))
}

/** Returns the decision with its limits in the order of the call. */
export function inOrder(decision: Decision, items: Item[]): Decision {
  return { ...decision, limits: [...decision.limits].sort((a, b) => indexOf(a, items) - indexOf(b, items)) }
}

/** The server's bound for one command. */
const MAX_LIMITS = 64
/** Longer than any policy with its plan, so a plan from a request stays unknown when it is cut. */
const MAX_ARGUMENT_LENGTH = 256
const WANT_ZONE = 'want a zone such as Europe/Berlin'
const WANT_POLICY = 'a policy has a name such as "api" or "api:pro"; a rule goes in { name, rule }'
const LIMIT_FIELDS = ['name', 'rule', 'cost', 'fail', 'key']
const POLICY_FIELDS = ['policy', 'cost', 'fallback', 'fail', 'key']

/** Throws a TypeError unless these can be the limits of one call, whose caller is callId. */
export function readLimits(given: Limits, callId: string, log?: Log): Item[] {
  const items: Item[] = []
  for (const entry of (Array.isArray(given) ? given : [given]) as unknown[]) {
    const spec = (typeof entry === 'string' ? { policy: entry } : entry) as Partial<Limit & Policy> | null
    check(typeof spec === 'object' && spec, 'want a policy\'s name, { policy } or { name, rule }')
    const { cost = 1, fail, key } = spec
    checkFields(spec, 'policy' in spec ? POLICY_FIELDS : LIMIT_FIELDS)
    checkCost(cost)
    check(fail === undefined || fail === 'local' || fail === 'open' || fail === 'closed', 'fail is "local", "open" or "closed"')
    check(typeof key !== 'function', 'the key of a limit is no function; in middleware, let a function return the limits')
    const id = key === undefined ? callId : readKey(key)
    const item = 'policy' in spec ? readPolicy(spec, id, cost, log) : readLimit(spec, id, cost, log)
    item.hasCost = spec.cost !== undefined
    for (const other of items) {
      if (other.name !== item.name || other.id !== id) continue
      if (isPolicy(item)) check(!isPolicy(other), 'a call can have a policy only once for a caller')
      else check(isPolicy(other) || other.rule.keySuffix !== item.rule.keySuffix, 'a call can have a limit only once for a caller')
    }
    check(items.push(item) <= MAX_LIMITS, 'a call can have only 64 limits')
  }
  return items
}

function readLimit({ name, rule: text, fail = 'local' }: Partial<Limit>, id: string, cost: number, log?: Log): LimitItem {
  check(typeof name === 'string' && name, 'a limit needs a name')
  const rule = readRule(text, log)
  // A fallback never reaches the server, so its zone need not be exact.
  if (rule.calendar?.zoneIsExact === false) throw invalidRule(rule.text, WANT_ZONE)
  if (rule.algorithm === 'concurrent') throw invalidRule(rule.text, 'only a policy or its fallback can limit requests in flight')
  return { name, id, rule, cost, fail, argument: undefined, hasCost: false }
}

const readPolicyName = memoize(policy => {
  const [typed] = /^[\w.-]{1,64}(?=:|$)/.exec(policy) ?? []
  check(typed, WANT_POLICY)
  const name = typed.toLowerCase()
  // The server would take a plan with a slash for a rule. No plan has one, so it stays unknown.
  return { name, argument: name + policy.slice(name.length, MAX_ARGUMENT_LENGTH).replaceAll('/', '?') }
})

function readPolicy({ policy, fallback, fail }: Partial<Policy>, id: string, cost: number, log?: Log): PolicyItem {
  check(typeof policy === 'string', WANT_POLICY)
  const { name, argument } = readPolicyName(policy)
  if (fallback === undefined || fallback === 'open' || fallback === 'closed') {
    check(fail !== 'local', 'a policy needs a rule as its fallback to fail "local"')
    check(!fail || !fallback || fail === fallback, 'the fallback and fail of a policy contradict each other')
    return { name, id, rule: undefined, cost, fail: fail ?? fallback ?? 'closed', argument, hasCost: false }
  }
  const rule = readRule(fallback, log)
  if (rule.text.includes(' lease ')) throw invalidRule(rule.text, 'a fallback has no lease')
  return { name, id, rule, cost, fail: fail ?? 'local', argument, hasCost: false }
}

function readRule(text: unknown, log: Log | undefined): Rule {
  check(typeof text === 'string', 'a rule is text, such as "100/1m"')
  const rule = parseRule(text)
  if (rule.calendar?.zoneIsKnown === false) throw invalidRule(text, WANT_ZONE)
  if (rule.warning) log?.once(text, `rule ${JSON.stringify(text.slice(0, 80))}: ${rule.warning}`)
  return rule
}
