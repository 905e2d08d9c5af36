// Lets an application test its policy file on a real server, under any test runner.
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { check, checkFields } from './check.js'
import { Connection } from './connection.js'
import { reworded } from './error.js'
import type { Limiter } from './limiter.js'
import { RecordingLimiter } from './testing-limiter.js'
import { startProcess } from './testing-process.js'

/** Only a server that hangs takes so long, however busy the machine is. */
const TIMEOUT_MS = 30_000
const ONE_AT_A_TIME = 'tests that share one must run one after the other'

export interface TestServerOptions {
  /**
   * The application's Limiter. During the test it uses the test's server, with its own prefix,
   * logger and hooks. Afterwards it is as it was, even if the test has closed it.
   */
  limiter?: Limiter
}

export interface TestServer {
  readonly url: string
  /** Uses this server. */
  readonly limiter: Limiter
  /** Sends a command, as in send('CL.ASSIGN', 'alice', 'PLAN', 'pro'). An error reply rejects. */
  readonly send: (command: string, ...args: (string | number | Buffer)[]) => Promise<unknown>
  /** Lets so many milliseconds pass on the server, at once. This process's clock stays as it is. */
  readonly advance: (ms: number) => Promise<void>
  /** Stops the server's clock, so that no token comes back during the test. From then on, only advance moves it. */
  readonly stopClock: () => Promise<void>
  /**
   * Restores the application's Limiter, and ends the server. It rejects if the server has rejected any
   * client's call, if a call has named an unknown plan, or if the Limiter has decided one by itself.
   */
  readonly stop: () => Promise<void>
}

type Test = (server: TestServer) => unknown

/** Runs a test between startServer and stop. Return or await the promise, so that the runner sees it fail. */
export function withServer(policyFile: string | URL, test: Test): Promise<void>
export function withServer(policyFile: string | URL, options: TestServerOptions, test: Test): Promise<void>
export async function withServer(policyFile: string | URL, ...rest: [Test] | [TestServerOptions, Test]): Promise<void> {
  const [options, test] = rest.length === 1 ? [{}, rest[0]] : rest
  check(typeof test === 'function', 'the last argument of withServer is the test, a function')
  const server = await start(policyFile, options, 'withServer')
  try {
    await test(server)
  } catch (cause) {
    // A mistyped policy explains a failed assertion, so it comes first.
    await server.stop().catch((fault: Error) => {
      throw new Error(`${fault.message}\nThe test itself has failed too: ${String(cause)}`, { cause })
    })
    throw cause
  }
  await server.stop()
}

/**
 * Starts an empty cellserver from the PATH, as in a beforeEach hook. Await its stop after the test.
 * A relative path begins at the working directory.
 */
export function startServer(policyFile: string | URL, options: TestServerOptions = {}): Promise<TestServer> {
  return start(policyFile, options, 'startServer')
}

/**
 * A runner cannot end a test that times out, so withServer would never stop its server. The next test does
 * that. The hook that follows startServer runs after a timeout too.
 */
async function start(policyFile: string | URL, options: TestServerOptions, by: 'withServer' | 'startServer'): Promise<TestServer> {
  const path = readPath(policyFile)
  const application = readLimiter(options)
  const child = await startProcess(path)
  const former = application?.delegate as RecordingLimiter | undefined
  if (former && !former.release) {
    await child.stop()
    throw new Error(`cellserver: another test still uses this Limiter; ${ONE_AT_A_TIME}, and call stop in an afterEach hook`)
  }
  former?.release?.()
  const url = `redis://${child.address}`
  const limiter = new RecordingLimiter(url, { ...application?.delegateOptions(), timeoutMs: TIMEOUT_MS })
  application?.delegateTo(limiter)

  // It is apart from the Limiter's connection, which the application may close.
  const connection = new Connection(child.address, {
    username: undefined, password: undefined, tls: undefined, db: 0,
    timeoutMs: TIMEOUT_MS, connectTimeoutMs: TIMEOUT_MS, onLost: () => undefined, onWritten: () => undefined, onLogin: () => undefined,
  })
  const request: TestServer['send'] = (command, ...args) =>
    connection.send({ command, args: args.map(arg => (typeof arg === 'number' ? `${arg}` : arg)), timeoutMs: TIMEOUT_MS })
  const faults: string[] = []
  const sendErrors: string[] = []
  const finish = async () => {
    await limiter.close()
    faults.push(...await findFaults(limiter, request, sendErrors))
    connection.abort()
    await child.stop()
    if (application?.delegate === limiter) application.delegateTo(undefined)
    if (faults.length > 0) throw new Error([`cellserver: the test of ${path} has failed:`, ...faults].join('\n- '))
  }
  let stopped: Promise<void> | undefined
  const stop = () => (stopped ??= finish())
  if (by === 'withServer') {
    limiter.release = () => {
      faults.push(`another test has taken its Limiter; ${ONE_AT_A_TIME}`)
      stop().catch(() => undefined) // withServer reports it, if the test ever ends
    }
  }
  const send: TestServer['send'] = async (...words) => {
    check(!stopped, 'the test server is stopped') // and its port may be another's by now
    check(typeof words[0] === 'string' && words.every(isWord), 'each word of a command is a string, a number or a Buffer')
    return request(...words).catch((error: Error) => {
      sendErrors.push(error.message)
      throw error
    })
  }
  const stopClock = async () => { await send('DEBUG', 'STOP-CLOCK') }
  return { url, limiter, send, stop, stopClock, advance: ms => advance(send, ms) }
}

async function advance(send: TestServer['send'], ms: number): Promise<void> {
  check(Number.isFinite(ms) && ms >= 0, 'the time is a number of milliseconds from 0')
  await send('DEBUG', 'ADVANCE-CLOCK', Math.ceil(ms))
}

/** It never rejects. The test has been told of sendErrors already, and may have expected them. */
async function findFaults({ failures, policies }: RecordingLimiter, send: TestServer['send'], sendErrors: string[]): Promise<string[]> {
  const plans = await findUnknownPlans(policies, send).catch((error: Error) => [`the plans cannot be checked: ${error.message}`])
  // The command fails if the test has changed its users.
  const rejected = await send('DEBUG', 'REJECTED-CALLS').catch(() => []) as string[]
  const isNews = (reply: string) => ![...failures, ...sendErrors].some(told => told.endsWith(reply))
  return [...[...failures, ...rejected.map(reworded).filter(isNews)].map(reason => `the server did not decide a call: ${reason}`), ...plans]
}

/** An unknown plan is no error to the server. It counts such calls, but does not keep the names. */
async function findUnknownPlans(policies: Set<string>, send: TestServer['send']): Promise<string[]> {
  const list = await send('CL.POLICY', 'LIST') as unknown[]
  const known = list[list.indexOf('plans') + 1] as string[]
  const faults = [...policies].flatMap(policy => {
    const plan = policy.replace(/^[^:]*:?/, '')
    if (plan === '' || known.includes(plan.toLowerCase())) return []
    return [`unknown plan '${plan}' in '${policy}'; the file has ${known.join(', ') || 'no plans'}`]
  })
  if (faults.length > 0) return faults
  const count = Number(/policy_unknown_plans:(\d+)/.exec(await send('INFO') as string)?.[1])
  return count > 0 ? [`calls with an unknown plan or override, from another client or an assignment: ${count}`] : []
}

function readPath(file: string | URL): string {
  check(typeof file === 'string' ? file : (file as URL | undefined)?.protocol === 'file:', 'the policy file is a path or a file: URL')
  return typeof file === 'string' ? resolve(file) : fileURLToPath(file.href)
}

function readLimiter(options: TestServerOptions): Limiter | undefined {
  check(typeof options === 'object' && options && !isLimiter(options), 'the options are an object, such as { limiter }')
  checkFields(options, ['limiter'])
  // One that is undefined by mistake would leave the application at its production server.
  check(!('limiter' in options) || isLimiter(options.limiter), 'limiter is a Limiter')
  return options.limiter
}

/** A runner that resets its modules has several classes of that name, so instanceof would not do. */
function isLimiter(value: unknown): boolean {
  return typeof (value as Partial<Limiter> | undefined)?.delegateOptions === 'function'
}

function isWord(value: unknown): boolean {
  return typeof value === 'string' || typeof value === 'number' || Buffer.isBuffer(value)
}
