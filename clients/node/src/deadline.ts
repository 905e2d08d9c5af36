import { clearTimeout, performance, setImmediate, setTimeout } from './timers.js'

/** How late a timer may be in a process that has CPU to spare. */
const TIMER_SLACK_MS = 2
/** How often a late timer moves a deadline. Connecting takes about as many turns of the loop. */
const MAX_EXTENSIONS = 4

/**
 * Calls expire after ms, unless the returned function is called first.
 *
 * A busy event loop is not a failed store. So sockets are read once more before the deadline
 * expires, and a timer that fires late is set again: whatever held it up may have held up a
 * handshake too, or a store on the same machine.
 */
export function deadline(ms: number, keepsProcessAlive: boolean, expire: () => void): () => void {
  let timer: NodeJS.Timeout, due: number, extensions = 0, cancelled = false
  const start = (wait: number) => {
    due = performance.now() + wait
    timer = setTimeout(fire, wait)
    if (!keepsProcessAlive) timer.unref()
  }
  const fire = () => {
    const late = performance.now() - due
    if (late > TIMER_SLACK_MS && extensions++ < MAX_EXTENSIONS) start(Math.min(late, ms))
    else setImmediate(() => { if (!cancelled) expire() })
  }
  start(ms)
  return () => {
    cancelled = true
    clearTimeout(timer)
  }
}

/** Waits for work that never rejects, but for no longer than ms. The wait keeps the process alive. */
export function waitAtMost(ms: number, work: Promise<unknown>): Promise<void> {
  return new Promise(resolve => {
    const cancel = deadline(ms, true, resolve)
    void work.then(cancel).then(resolve)
  })
}
