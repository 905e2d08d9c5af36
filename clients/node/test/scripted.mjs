// A server whose answers a test chooses, for faults that a real one cannot be made to show on demand.
import { once } from 'node:events'
import net from 'node:net'

export const NOTICE = '>1\r\n+closing\r\n'
export const HELLO = '%1\r\n+mode\r\n+standalone\r\n'

/**
 * answer gets each command's words, joined by spaces, and the socket. It returns the reply in RESP, or
 * nothing for silence. commands has all of them.
 */
export async function startScripted(t, answer) {
  const commands = []
  const listener = net.createServer(socket => socket.setNoDelay().on('error', () => {}).on('data', data => {
    for (const frame of data.toString().split(/^\*\d+\r\n/m).slice(1)) {
      const command = frame.split('\r\n').filter((_, i) => i % 2).join(' ')
      commands.push(command)
      const reply = socket.writable && answer(command, socket)
      if (typeof reply === 'string') socket.write(reply)
    }
  }))
  await once(listener.listen(0, '127.0.0.1'), 'listening')
  t.after(() => listener.close())
  return { commands, address: `127.0.0.1:${listener.address().port}` }
}
