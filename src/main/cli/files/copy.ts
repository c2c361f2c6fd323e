/** anvil cp, mv, sync, copy and mirror: finds out which files and objects go where, and moves them. */
import { createReadStream, fstatSync, statSync, unlinkSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import pLimit from 'p-limit'
import { forEachOf } from '../../../shared/concurrency/for-each.ts'
import { formatBytes, formatCount } from '../../../shared/amounts.ts'
import { CHANGED_SOURCE } from '../../../shared/s3/move.ts'
import { endWithReader, printJson, printLine, printNotice } from '../output.ts'
import { compareContents, compareVersions, fileAt, type Likeness, type Version, versionOf } from './compare.ts'
import type { ConnectionOptions } from './connection.ts'
import { tryToDelete } from './objects.ts'
import { downloadFile, type DownloadSource, objectAt, type ObjectHead, objectHead, printObject } from './download.ts'
import { type Filter, inNamedFolder, isNamedWanted, isWanted, namesOf, withRcloneDefault } from './filters.ts'
import { objectsByName, objectsIn } from './listing.ts'
import { filesIn, isLink, isUnchanged, type ListedFile } from './local-files.ts'
import { confirmLoneInclude } from './lone-include.ts'
import { ObjectReader } from './object-reader.ts'
import { EXIT_NOT_FOUND, EXIT_WRONG_USE, FileCommandError } from './outcome.ts'
import { folderPrefix, noObjectsIn, parsePlace, placeText, shown, type Place, type RemotePlace } from './place.ts'
import { RemoteSource } from './remote-source.ts'
import { inSession, withBar, type Session } from './session.ts'
import { surplusFiles, surplusKeys } from './surplus.ts'
import { isFileName, isStandardOutput, realPathOf, targetAt, within, writeInto } from './target.ts'
import { uploadFile, uploadStream, type Transfer } from './upload.ts'

export interface CopyOptions extends ConnectionOptions {
  recursive?: boolean
  filters?: Filter[]
  dryRun?: boolean
  quiet?: boolean
  json?: boolean
  jobs: number
  contentType?: string
  /** Whether to delete from the target what the source does not have. Only `sync` and `mirror` can do that. */
  delete?: boolean
  sizeOnly?: boolean
  /** Whether `mirror` may replace what the target has. The other commands always may. */
  overwrite?: boolean
}

export type Mode = 'cp' | 'mv' | 'sync' | 'copy' | 'mirror'

/** One file or object to copy, with its target. */
interface Item extends Version {
  from: Place
  to: Place
  etag: string
  link?: ListedFile['link']
  /** What the target has now, if the command compares. */
  present?: Version | undefined
  /** Set for an object that the user has named. */
  head?: ObjectHead
  /** The local target with all links resolved, if that is known already. */
  realPath?: string
}

/** How many 8 MiB pieces of large files may be in memory at once. */
const PIECES = 8

export function copy(mode: Mode, places: string[], options: CopyOptions): Promise<void> {
  return inSession(options, async (session) => {
    let to = parsePlace(places.at(-1)!)
    const sources = places.slice(0, -1).map(parsePlace)
    if (sources.length === 0) throw new FileCommandError('name what to copy, and where to', EXIT_WRONG_USE)
    if (sources.some(({ kind }) => kind === 'local') && to.kind === 'local')
      throw new FileCommandError(
        'both sides are local, but one side must be anvil://BUCKET/KEY, such as anvil://photos/',
        EXIT_WRONG_USE,
      )
    const standard = sources.some(({ kind }) => kind === 'standard') || to.kind === 'standard'
    if (standard && (sources.length > 1 || mode !== 'cp' || options.recursive === true))
      throw new FileCommandError('- stands alone, and only for cp', EXIT_WRONG_USE)
    const isSingle = mode === 'cp' && sources.length === 1 && options.recursive !== true
    if (isSingle && to.kind === 'local' && isStandardOutput(to.path)) to = { kind: 'standard' }
    if (to.kind === 'standard') endWithReader()
    const filters = mode === 'copy' ? withRcloneDefault(options.filters ?? []) : (options.filters ?? [])
    if (options.recursive === true && (mode === 'mv' || options.delete === true))
      await confirmLoneInclude(filters, options.dryRun === true)
    const mover = new Mover(session, mode, sources, { ...options, filters })
    await mover.run(to)
  })
}

class Mover {
  readonly #session: Session
  readonly #mode: Mode
  readonly #sources: readonly Place[]
  readonly #remoteSources: readonly RemotePlace[]
  readonly #options: CopyOptions & { filters: Filter[] }
  /** Whether the command skips what the target already has. */
  readonly #compares: boolean
  readonly #transfer: Transfer
  readonly #remote: RemoteSource
  #bytes = 0
  #files = 0
  #failed = 0
  #whole: number | null = null
  /**
   * The symbolic links that `mv` has uploaded and must still remove. They are removed only after all links are
   * uploaded, because one link may point through another.
   */
  readonly #sentLinks: string[] = []
  /** The keys and real paths that are the target of an item, each with the ETag of that item. */
  readonly #targets = new Map<string, string>()
  /** The real paths of the targets that are reached through a link. */
  readonly #linkedTargets = new Set<string>()

  constructor(session: Session, mode: Mode, sources: readonly Place[], options: CopyOptions & { filters: Filter[] }) {
    this.#session = session
    this.#mode = mode
    this.#sources = sources
    this.#remoteSources = sources.filter((source) => source.kind === 'remote')
    this.#options = options
    this.#compares = mode !== 'cp' && mode !== 'mv'
    const { client } = session
    this.#remote = new RemoteSource(client)
    this.#transfer = {
      client,
      reader: client.isEncrypted ? null : new ObjectReader(client),
      pieces: pLimit(PIECES),
      pieceCount: PIECES,
      moved: (bytes) => void (this.#bytes += bytes),
    }
  }

  async run(to: Place): Promise<void> {
    const sources = this.#sources
    const { json = false, dryRun = false } = this.#options
    // Progress would overwrite the data if the terminal shows an object, or if the user types one.
    const isDataOnTerminal =
      (to.kind === 'standard' && process.stdout.isTTY) || (sources[0]!.kind === 'standard' && process.stdin.isTTY)
    const quiet = this.#options.quiet === true || isDataOnTerminal
    const began = performance.now()
    await withBar(
      () => ({ done: this.#bytes, whole: this.#whole, files: this.#files }),
      quiet,
      async () => {
        for (const from of sources) {
          if (from.kind === 'standard') await this.#stream(from, to)
          else if (sources.length === 1) await this.#source(from, to)
          else await this.#source(from, to).catch((error: unknown) => this.#fail(placeText(from), error))
        }
        if (this.#options.delete === true) await this.#deleteOthers(sources[0]!, to)
      },
    ).finally(() => this.#transfer.reader?.close())
    const seconds = (performance.now() - began) / 1000
    // Print no JSON summary if the object's data goes to standard output, because the two would mix.
    if (json && to.kind !== 'standard')
      printJson({
        files: this.#files,
        bytes: this.#bytes,
        failed: this.#failed,
        seconds: Number(seconds.toFixed(3)),
        dryRun,
      })
    else if (!quiet && !dryRun && process.stderr.isTTY)
      process.stderr.write(
        `${formatCount(this.#files, 'file')}, ${formatBytes(this.#bytes)} in ${seconds.toFixed(1)} s, ` +
          `${formatBytes(this.#bytes / seconds)}/s\n`,
      )
  }

  async #stream(from: Place, to: Place): Promise<void> {
    if (to.kind !== 'remote' || to.key === '' || to.key.endsWith('/'))
      throw new FileCommandError('name the object that standard input becomes: anvil://BUCKET/KEY', EXIT_WRONG_USE)
    // For a folder or a disk, `process.stdin` is an empty stream.
    const found = fstatSync(0)
    if (found.isDirectory()) throw new FileCommandError('standard input is a folder: -r copies it', EXIT_WRONG_USE)
    if (this.#options.dryRun === true) return this.#say({ from, to })
    const input = found.isBlockDevice() ? createReadStream('', { fd: 0 }) : process.stdin
    await uploadStream(this.#transfer, input, to, this.#options.contentType)
    this.#files++
  }

  #all(items: AsyncIterable<Item> | Iterable<Item>): Promise<void> {
    return forEachOf(items, this.#options.jobs, (item) => this.#one(item))
  }

  /** Copies one source argument: a file, an object, or a whole folder. */
  async #source(from: Exclude<Place, { kind: 'standard' }>, to: Place): Promise<void> {
    const { client } = this.#session
    const { recursive = false, filters } = this.#options
    const name = basename(from.kind === 'remote' ? from.key : resolve(from.path))
    const names = this.#mode === 'copy' ? [name] : namesOf(from)
    const inFolder = this.#sources.length > 1 ? inNamedFolder(filters, names) : filters
    if (from.kind === 'remote') {
      const object = this.#mode === 'copy' ? await objectAt(client, from) : undefined
      if (object === undefined && recursive) return this.#all(this.#objectItems(from, to, inFolder))
      if (from.key === '' || from.key.endsWith('/'))
        throw new FileCommandError(`${shown(placeText(from))} is a folder: -r copies it`, EXIT_WRONG_USE)
      if (!isNamedWanted(filters, names)) return
      const head = object ?? (await objectHead(client, from))
      return this.#named({ ...head, head, to }, name)
    }
    const { path } = from
    const found = statSync(path)
    if (found.isDirectory()) {
      if (!recursive) throw new FileCommandError(`${shown(path)} is a folder: -r copies it`, EXIT_WRONG_USE)
      return this.#folder(path, to as RemotePlace, inFolder)
    }
    if (!isNamedWanted(filters, names)) return
    if (!found.isFile())
      throw new FileCommandError(
        `${shown(path)} is neither a file nor a folder; for a pipe, use - and <`,
        EXIT_WRONG_USE,
      )
    if (this.#mode === 'mirror')
      throw new FileCommandError(`${shown(path)} is not a folder: \`anvil cp\` copies a file`, EXIT_WRONG_USE)
    return this.#named({ ...versionOf(found), from, to, etag: '' }, name)
  }

  /** Copies a file or object that the user has named. For `copy`, as in rclone, the target is always a folder. */
  async #named(item: Item, name: string): Promise<void> {
    const to = within(item.to, name, this.#mode === 'copy' || this.#sources.length > 1)
    let present: Version | undefined
    if (this.#mode === 'copy')
      present = to.kind === 'local' ? fileAt(to.path) : await objectAt(this.#session.client, to as RemotePlace)
    this.#whole = (this.#whole ?? 0) + item.size
    await this.#one({ ...item, to, present })
  }

  async #folder(folder: string, to: RemotePlace, filters: readonly Filter[]): Promise<void> {
    const prefix = folderPrefix(to.key)
    const there = this.#compares ? await objectsByName(this.#session.client, to) : null
    const { files, skipped } = filesIn(folder, filters, true)
    for (const { path, why, isExcluded } of skipped) if (!isExcluded) this.#skip(path, why)
    const items = files.map(({ path, name, ...file }): Item => ({
      ...file,
      from: { kind: 'local', path },
      to: { ...to, key: prefix + name },
      etag: '',
      present: there?.get(name),
    }))
    const changed = items.filter((item) => this.#likeness(item) === 'different')
    this.#whole = (this.#whole ?? 0) + changed.reduce((sum, { size }) => sum + size, 0)
    if (this.#mode !== 'mv') return this.#all(items)
    if (isLink(folder)) printNotice(`anvil: ${shown(folder)} is a link, so its files are copied and stay`)
    // `mv` deletes each file after its upload. A symbolic link to a deleted file could no longer be read. So upload the
    // links first, and the regular files afterwards.
    await this.#all(items.filter(({ link }) => link !== null))
    for (const path of this.#sentLinks.splice(0)) this.#unlink(path)
    await this.#all(items.filter(({ link }) => link === null))
  }

  async *#objectItems(from: RemotePlace, to: Place, filters: readonly Filter[]): AsyncGenerator<Item> {
    const prefix = folderPrefix(from.key)
    if (to.kind === 'remote' && to.bucket === from.bucket && folderPrefix(to.key).startsWith(prefix)) {
      throw new FileCommandError(
        `${shown(placeText(to))} lies in ${shown(placeText(from))}: it would be copied into itself`,
        EXIT_WRONG_USE,
      )
    }
    const isInTarget = to.kind === 'remote' && to.bucket === from.bucket && prefix.startsWith(folderPrefix(to.key))
    if (isInTarget && this.#options.delete === true) {
      throw new FileCommandError(
        `${shown(placeText(from))} lies in ${shown(placeText(to))}: --delete would delete its own source`,
        EXIT_WRONG_USE,
      )
    }
    const there = this.#compares && to.kind === 'remote' ? await objectsByName(this.#session.client, to) : null
    const realFolder = to.kind === 'local' ? realPathOf(resolve(to.path)) : ''
    const linked: Item[] = []
    // `isFound` decides whether the command fails with "not found". A folder without objects does not exist in S3, so
    // it is an error. A whole bucket (prefix '') may be empty, so it always counts as found.
    let isFound = prefix === ''
    for await (const { key, size, modified, etag } of objectsIn(this.#session.client, from.bucket, prefix)) {
      isFound = true
      const name = key.slice(prefix.length)
      // Skip folder markers (empty objects whose key ends in `/`) and the objects that the filters exclude.
      if ((key.endsWith('/') && size === 0) || !isWanted(filters, name)) continue
      const object = { from: { ...from, key }, size, modified, etag }
      if (to.kind === 'remote') {
        const target = { ...to, key: folderPrefix(to.key) + name }
        if (target.key === '') this.#skip(placeText(object.from), 'would have an empty key')
        else yield { ...object, to: target, present: there?.get(name) }
        continue
      }
      const item = this.#downloadItem(object, placeText(to), name)
      if (item?.realPath === join(realFolder, name)) yield item
      else if (item !== null) linked.push(item)
    }
    if (!isFound) throw new FileCommandError(noObjectsIn(from), EXIT_NOT_FOUND)
    // These come last. If two objects lead to one file, the file gets the object that has its real name.
    for (const { realPath } of linked) this.#linkedTargets.add(realPath!)
    yield* linked
  }

  /** Returns null, and reports why, if the object cannot become a file in `folder`. */
  #downloadItem(object: DownloadSource, folder: string, name: string): Item | null {
    try {
      if (!isFileName(name)) throw skipped('has a name that no file can have')
      const path = join(folder, name)
      const present = this.#compares ? fileAt(path) : undefined
      return { ...object, to: { kind: 'local', path }, present, realPath: realPathOf(path) }
    } catch (error) {
      this.#fail(placeText(object.from), error)
      return null
    }
  }

  async #one(item: Item): Promise<void> {
    const { from, to } = item
    if (this.#session.signal.aborted) return
    try {
      if (!this.#claimTarget(item) || !(await this.#mustCopy(item))) return
      if (this.#options.dryRun === true) return this.#say({ from, to })
      if (from.kind === 'local') await this.#upload(from.path, item)
      else await this.#fromObject(from as RemotePlace, item)
      this.#files++
      if (to.kind !== 'standard') this.#say({ from, to })
    } catch (error) {
      this.#fail(placeText(from), error)
    }
  }

  /**
   * Reserves the target for this item. Returns false if the same bytes go to that file already, under another name.
   * @throws FileCommandError if the item would overwrite a source, or the copy of another item
   */
  #claimTarget({ from, to, etag, head, realPath }: Item): boolean {
    if (placeText(to) === placeText(from)) {
      if (this.#mode === 'mv') throw skipped('would overwrite itself')
    } else if (to.kind === 'remote' && this.#isSource(to, this.#options.recursive === true && head === undefined))
      throw skipped(`would go to ${placeText(to)}, which is part of the source`)
    // Two items of one source can meet only through a link.
    if (this.#sources.length === 1 && realPath === undefined) return true
    const target = realPath ?? (to.kind === 'local' ? realPathOf(to.path) : placeText(to))
    const taken = this.#targets.get(target)
    if (taken === undefined) this.#targets.set(target, etag)
    else if (this.#mode === 'mv' || to.kind !== 'local' || etag === '' || etag !== taken)
      throw skipped(`would overwrite ${target}, which comes from another source`)
    return taken === undefined
  }

  #isSource({ bucket, key }: RemotePlace, areFolders: boolean): boolean {
    return this.#remoteSources.some(
      (source) =>
        source.bucket === bucket && (areFolders ? key.startsWith(folderPrefix(source.key)) : key === source.key),
    )
  }

  #likeness(item: Item): Likeness {
    const { present } = item
    return present === undefined ? 'different' : compareVersions(item, present, this.#options.sizeOnly === true)
  }

  /** Whether the target lacks the content of the source. Reports what `mirror` may not replace. */
  async #mustCopy(item: Item): Promise<boolean> {
    if (item.present === undefined) return true
    let likeness = this.#likeness(item)
    if (likeness === 'unknown') likeness = await compareContents(this.#session.client, item.from, item.to)
    if (this.#mode !== 'mirror' || this.#options.overwrite === true) return likeness !== 'same'
    if (likeness === 'different') this.#skip(placeText(item.to), 'differs from the source: --overwrite replaces it')
    return false
  }

  async #upload(path: string, { to, link }: Item): Promise<void> {
    const sent = await uploadFile(this.#transfer, path, to as RemotePlace, this.#options.contentType)
    if (this.#mode !== 'mv' || link === 'above') return
    if (!isUnchanged(sent, statSync(path))) throw new FileCommandError(`it ${CHANGED_SOURCE}`)
    if (link === 'itself') this.#sentLinks.push(path)
    else unlinkSync(path)
  }

  async #fromObject(from: RemotePlace, item: Item): Promise<void> {
    const { to } = item
    const isMove = this.#mode === 'mv'
    if (to.kind === 'standard') return printObject(this.#transfer, from, process.stdout)
    if (to.kind === 'local' && !isMove) return this.#download({ ...item, from }, to.path)
    const head = item.head ?? (await objectHead(this.#session.client, from))
    const copyIt = (): Promise<void> =>
      to.kind === 'local' ? this.#download(head, to.path) : this.#remote.copy(head, to, isMove)
    await (isMove ? this.#remote.move(head, copyIt) : copyIt())
  }

  async #download(source: DownloadSource, path: string): Promise<void> {
    const target = targetAt(path)
    if (target.present?.isFile() !== false) return downloadFile(this.#transfer, source, target, this.#mode === 'mv')
    // The target exists, and is a pipe or a device. Write into it only if the user has named it directly, not in a
    // recursive copy. A pipe without a reader would block the command for ever.
    if (this.#options.recursive === true) throw new FileCommandError(`skipped: ${path} is not a regular file`)
    await writeInto(target, this.#session.signal, (output) => printObject(this.#transfer, source.from, output))
  }

  /** Deletes a local file, and returns true if that worked. Otherwise, prints the error and returns false. */
  #unlink(path: string): boolean {
    try {
      unlinkSync(path)
      return true
    } catch (error) {
      this.#fail(path, error)
      return false
    }
  }

  /** Implements `sync --delete`: deletes the files or objects that exist at the target but not at the source. */
  async #deleteOthers(from: Place, to: Place): Promise<void> {
    const { client } = this.#session
    if (this.#failed > 0) return printNotice('anvil: nothing was deleted, because of these errors')
    const { filters, dryRun = false } = this.#options
    if (to.kind === 'local') {
      const { paths, unreadable } = await surplusFiles(client, from, to.path, filters, this.#linkedTargets)
      for (const { path, why } of unreadable) this.#skip(path, why)
      for (const path of paths) if (dryRun || this.#unlink(path)) this.#say({ from: { kind: 'local', path } })
    } else if (to.kind === 'remote') {
      const keys = await surplusKeys(client, from, to, filters)
      const refused = await tryToDelete(client, to.bucket, dryRun ? [] : keys)
      for (const [key, error] of refused) this.#fail(placeText({ ...to, key }), error)
      for (const key of keys) if (!refused.has(key)) this.#say({ from: { ...to, key } })
    }
  }

  #skip(what: string, why: string): void {
    this.#fail(what, skipped(why))
  }

  #fail(what: string, error: unknown): void {
    this.#failed++
    this.#session.fail(what, error)
  }

  #say({ from, to }: { from: Place; to?: Place }): void {
    if (this.#options.quiet === true || this.#options.json === true) return
    const text =
      to === undefined ? `delete ${shown(placeText(from))}` : `${shown(placeText(from))} -> ${shown(placeText(to))}`
    printLine(this.#options.dryRun === true ? `would do: ${text}` : text)
  }
}

const skipped = (why: string): FileCommandError => new FileCommandError(`skipped: it ${why}`)
