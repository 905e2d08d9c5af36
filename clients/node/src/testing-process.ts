// Runs a cellserver for one test of an application.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import net from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { deadline } from './deadline.js'

const HOST = '127.0.0.1'
const TEST_MODE = ['--test-mode', 'yes', '--enable-debug-command', 'local']
const START_TIMEOUT_MS = 30_000
/** Another process can take a free port before the server listens on it. */
const MAX_TRIES = 5
/** A shell's exit status for a program that it cannot find. */
const NOT_FOUND = 127

/**
 * Runs the server until stdin ends, and then removes its directory. The system ends stdin even if
 * the test runner is killed, when no handler in this process would run.
 */
const SUPERVISOR = `
  dir=$1; shift
  trap '' PIPE
  exec 3<&0
  cellserver --dir "$dir" "$@" & server=$!
  { read -r line <&3; kill -9 $server; } & watcher=$!
  wait $server; status=$?
  kill $watcher 2>/dev/null
  wait 2>/dev/null
  command -p rm -rf "$dir"
  exit $status`

export interface ServerProcess {
  address: string
  /** Resolves when the process and its directory are gone. */
  stop(): Promise<void>
}

/** Resolves when the server accepts connections. It does not keep this process alive. */
export async function startProcess(policyPath: string): Promise<ServerProcess> {
  for (let tries = 1; ; tries++) {
    try {
      return await startOn(await freePort(), [...TEST_MODE, '--policy-file', policyPath])
    } catch (error) {
      if (tries >= MAX_TRIES || !/address already in use/i.test((error as Error).message)) throw error
    }
  }
}

async function freePort(): Promise<number> {
  const listener = net.createServer().listen({ host: HOST, port: 0, exclusive: true })
  await once(listener, 'listening')
  const { port } = listener.address() as net.AddressInfo
  await once(listener.close(), 'close')
  return port
}

async function startOn(port: number, flags: string[]): Promise<ServerProcess> {
  const dir = mkdtempSync(join(resolve(tmpdir()), 'cellserver-test-'))
  const args = ['--bind', HOST, '--port', `${port}`, '--save', '', '--shards', '1', ...flags]
  // In a process group of its own, the shell outlives a Ctrl-C for long enough to clean up.
  const child = spawn('/bin/sh', ['-c', SUPERVISOR, 'sh', dir, ...args], { detached: true })
  await once(child, 'spawn').catch((cause: unknown) => {
    rmSync(dir, { recursive: true })
    throw new Error('cellserver: cannot run /bin/sh; the test server needs Linux or macOS', { cause })
  })
  const handles = [child, child.stdout as net.Socket, child.stderr as net.Socket]
  const ended = once(child, 'close')
  const stop = async () => {
    for (const handle of handles) handle.ref()
    child.stdin.destroy()
    await ended
  }

  let log = ''
  let errors = ''
  child.stderr.setEncoding('utf8').on('data', (text: string) => { errors += text })
  // The log tells when it is ready. A connection could reach another test's server on that port.
  const ready = new Promise<'ready'>(resolve => {
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      if ((log += text).includes('Ready to accept connections')) resolve('ready')
    })
  })
  const cancelDeadline = deadline(START_TIMEOUT_MS, false, () => {
    errors += `it was not ready within ${START_TIMEOUT_MS} ms\n`
    void stop()
  })
  if (await Promise.race([ready, ended]).finally(cancelDeadline) !== 'ready') {
    throw new Error(child.exitCode === NOT_FOUND
      ? 'cellserver: the program cellserver is not on the PATH. In a clone of its repository, run '
        + '"go install ./cmd/cellserver", and add "$(go env GOPATH)/bin" to the PATH'
      : `cellserver: the test server has not started:\n${(errors || log).trim()}`)
  }
  for (const handle of handles) handle.unref()
  return { address: `${HOST}:${port}`, stop }
}
