// What callers pass to say which limits apply, and its validation.
import type { Log } from './log.js'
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
}

/** One or more limits, or one or more policies. A string is the name of a policy. */
export type Limits = Limit | Policy | string | readonly Limit[] | readonly (Policy | string)[]

/** A valid Limit or Policy, with its defaults. */
export interface Item {
  /** For a policy, in lower case and without the plan. */
  name: string
  /** For a policy, its fallback. */
  rule: Rule | undefined
  cost: number
  fail: FailureMode
}
export type LimitItem = Item & { rule: Rule }
export type PolicyItem = Item & { argument: string }

/** The limits of one call. One of the two lists is empty. */
export interface Items {
  rules: LimitItem[]
  policies: PolicyItem[]
}

/** The server's bound for one command. */
const MAX_LIMITS = 64
/** Longer than any policy with its plan, so a plan from a request stays unknown when it is cut. */
const MAX_ARGUMENT_LENGTH = 256
const WANT_ZONE = 'want a zone such as Europe/Berlin'
const LIMIT_FIELDS = ['name', 'rule', 'cost', 'fail']
const POLICY_FIELDS = ['policy', 'cost', 'fallback']

/** Throws a TypeError unless these can be the limits of one call. */
export function readLimits(given: Limits, log?: Log): Items {
  const rules: LimitItem[] = [], policies: PolicyItem[] = []
  for (const entry of (Array.isArray(given) ? given : [given]) as unknown[]) {
    const spec = (typeof entry === 'string' ? { policy: entry } : entry) as Partial<Limit & Policy> | null
    check(typeof spec === 'object' && spec, 'want a policy\'s name, { policy } or { name, rule }')
    const { policy, name, rule, fallback = 'closed', cost = 1, fail = 'local' } = spec
    checkFields(spec, 'policy' in spec ? POLICY_FIELDS : LIMIT_FIELDS)
    check(Number.isSafeInteger(cost) && cost >= 0, 'a cost is a whole number from 0')
    if ('policy' in spec) {
      const [name] = typeof policy === 'string' ? /^[\w.-]{1,64}(?=:|$)/.exec(policy) ?? [] : []
      check(policy && name, 'a policy has a name such as "api" or "api:pro"; a rule goes in { name, rule }')
      const lower = name.toLowerCase()
      check(!policies.some(other => other.name === lower), 'a call can have a policy only once')
      const argument = lower + policy.slice(name.length, MAX_ARGUMENT_LENGTH)
      const mode = fallback === 'open' || fallback === 'closed' ? fallback : 'local'
      const rule = mode === 'local' ? readRule(fallback, log) : undefined
      policies.push({ name: lower, rule, cost, fail: mode, argument })
    } else {
      check(typeof name === 'string' && name, 'a limit needs a name')
      check(['local', 'open', 'closed'].includes(fail), 'fail is "local", "open" or "closed"')
      const item = { name, rule: readRule(rule, log), cost, fail }
      // A fallback never reaches the server, so its zone need not be exact.
      if (item.rule.calendar?.zoneIsExact === false) throw invalidRule(item.rule.text, WANT_ZONE)
      check(!rules.some(other => other.name === name && other.rule.keySuffix === item.rule.keySuffix),
        'a call can have a limit only once')
      rules.push(item)
    }
  }
  check(rules.length === 0 || policies.length === 0, 'a call has either rules or policies')
  check(rules.length + policies.length <= MAX_LIMITS, 'a call can have only 64 limits')
  return { rules, policies }
}

function readRule(text: unknown, log: Log | undefined): Rule {
  check(typeof text === 'string', 'a rule is text, such as "100/1m"')
  const rule = parseRule(text)
  if (rule.calendar?.zoneIsKnown === false) throw invalidRule(text, WANT_ZONE)
  if (rule.warning) log?.once(text, `rule ${JSON.stringify(text.slice(0, 80))}: ${rule.warning}`)
  return rule
}

/** Rejects a misspelt option, which would otherwise leave its default in force. */
export function checkFields(options: object, known: readonly string[]): void {
  for (const field in options) {
    if (!known.includes(field)) check(false, `unknown option "${field}"; there are ${known.join(', ')}`)
  }
}

export function check(ok: unknown, fault: string): asserts ok {
  if (!ok) throw new TypeError(`cellserver: ${fault}`)
}
