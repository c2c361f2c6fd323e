/** A client that reads an answer as slowly as a test wants. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'

export class SlowReader {
  readonly #socket: Socket
  #chunks: Buffer[] = []

  private constructor(socket: Socket) {
    this.#socket = socket
  }

  /** Asks for a path without a signature, and stops after the first bytes of the answer. */
  static async started(port: number, path: string): Promise<SlowReader> {
    const socket = connect(port, '127.0.0.1')
    await once(socket, 'connect')
    const reader = new SlowReader(socket)
    socket.write(`GET ${path} HTTP/1.1\r\nhost: 127.0.0.1:${port}\r\nconnection: close\r\n\r\n`)
    await reader.readOn()
    return reader
  }

  get status(): number {
    return Number(/^HTTP\/1\.1 (\d{3})/.exec(this.#chunks[0]!.toString('latin1', 0, 20))?.[1])
  }

  /** Reads one piece, 64 KiB at most, and stops again. */
  readOn(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#socket
        .once('error', reject)
        .once('data', (chunk) => {
          // Pause before anything else: data that arrives without a listener is lost.
          this.#socket.pause().off('error', reject)
          this.#chunks.push(chunk)
          resolve()
        })
        .resume()
    })
  }

  /** Reads to the end; answers the whole body. */
  async finish(): Promise<Buffer> {
    this.#socket.on('data', (chunk) => this.#chunks.push(chunk)).resume()
    await once(this.#socket, 'end')
    const answer = Buffer.concat(this.#chunks)
    return answer.subarray(answer.indexOf('\r\n\r\n') + 4)
  }

  leave(): void {
    this.#socket.destroy()
  }
}
