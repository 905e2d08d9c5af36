// The timers and the clock of network calls. They are taken from Node's modules at load, so a test's
// fake timers, which replace the globals, cannot hold up a call to the store.
import perf from 'node:perf_hooks'
import timers from 'node:timers'

export const { setTimeout, clearTimeout, setImmediate } = timers
export const { performance } = perf

export function sleep(ms: number, keepsProcessAlive: boolean): Promise<undefined> {
  return new Promise(resolve => {
    const timer = setTimeout(() => { resolve(undefined) }, ms)
    if (!keepsProcessAlive) timer.unref()
  })
}
