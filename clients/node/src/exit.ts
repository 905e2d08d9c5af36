// Tells those who hold tokens that the store lacks when the process ends.

export interface ExitWatcher {
  /** The process has run out of work. What this starts keeps it alive. */
  beforeExit(): void
  /** The process ends now, so nothing can be sent any more. */
  atExit(): void
}

const watchers = new Set<ExitWatcher>()

function beforeExit(): void {
  for (const watcher of [...watchers]) watcher.beforeExit()
}

function atExit(): void {
  for (const watcher of watchers) watcher.atExit()
}

/** A watcher is not garbage collected while it is on. The process has listeners only for that time. */
export function watchExit(watcher: ExitWatcher, on: boolean): void {
  if (on) {
    if (watchers.size === 0) process.on('beforeExit', beforeExit).on('exit', atExit)
    watchers.add(watcher)
  } else if (watchers.delete(watcher) && watchers.size === 0) {
    process.off('beforeExit', beforeExit).off('exit', atExit)
  }
}
