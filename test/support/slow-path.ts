/** A UDP path to a port on loopback, which can delay its packets. */
import { createSocket, type RemoteInfo, type Socket } from 'node:dgram'
import { once } from 'node:events'

const LOOPBACK = '127.0.0.1'

export class SlowPath {
  /** What each packet to the port waits. Answers do not wait. */
  delayMs = 0
  readonly #outside = createSocket('udp4')
  /** One socket for each sender, by its port. */
  readonly #inside = new Map<number, Socket>()
  #isClosed = false

  static async to(port: number): Promise<SlowPath> {
    const path = new SlowPath()
    path.#outside.on('message', (packet, from) => path.#forward(packet, from, port)).bind(0, LOOPBACK)
    await once(path.#outside, 'listening')
    return path
  }

  get port(): number {
    return this.#outside.address().port
  }

  close(): void {
    this.#isClosed = true
    for (const socket of [this.#outside, ...this.#inside.values()]) socket.close()
  }

  #forward(packet: Buffer, from: RemoteInfo, port: number): void {
    const inside =
      this.#inside.get(from.port) ??
      createSocket('udp4').on('message', (answer) => this.#outside.send(answer, from.port, from.address))
    this.#inside.set(from.port, inside)
    const send = (): void => void (this.#isClosed || inside.send(packet, port, LOOPBACK))
    if (this.delayMs === 0) send()
    else setTimeout(send, this.delayMs)
  }
}
