/** Answers the reading routes of the Hugging Face hub from the objects of a bucket. See README.md. */
import { isObject } from '../../../shared/json/is-object.ts'
import { filterInSlices, mapInSlices } from '../../../shared/time-slices.ts'
import type { Hub, HubRequest } from '../../gateway/features.ts'
import { type Answer, jsonAnswer } from '../../gateway/http/answer.ts'
import { invalidRequest, S3Error, toS3Error } from '../../s3/errors.ts'
import { decodePath } from '../../s3/percent.ts'
import { Manifests, readRefs } from './documents.ts'
import { fileKey, hashOf, isRepoName, isSha1, lfsPointer, manifestKey, refsKey, repoOfDocument } from './layout.ts'
import type { Manifest, Refs, Repo, StoredFile } from './layout.ts'
import { checkNewName } from './new-names.ts'
import { spellingsOf } from './spellings.ts'

const REPO = '(?<name>(?:[^/]+/)?[^/]+)'
const API = `^api/(?:models|(?<dataset>datasets))/${REPO}`
/** The first route that fits decides. Clients encode the slashes in a revision. */
const ROUTES = [
  `${API}/(?<action>refs|auth-check)$`,
  `${API}/(?<action>revision|tree|paths-info|commits)/(?<revision>[^/]+)(?:/(?<path>.*))?$`,
  `${API}$`,
  `^(?<dataset>datasets/)?${REPO}/(?<action>resolve|raw)/(?<revision>[^/]+)/(?<path>.+)$`,
].map((source) => new RegExp(source))

const PAGE_ENTRIES = 1000

interface Commit {
  repo: Repo
  sha: string
  manifest: Manifest
}

/** What a route says besides the repository. The revision and the path are not decoded. */
interface Asked {
  action: string
  revision: string
  path: string
}

export function createHub(): Hub {
  const manifests = new Manifests()
  return {
    answer: (request) => answer(request, manifests),
    errorAnswer,
    writeCheck(key) {
      const repo = repoOfDocument(key)
      return repo === null ? null : (call) => checkNewName(call, repo)
    },
  }
}

async function answer(request: HubRequest, manifests: Manifests): Promise<Answer> {
  const { method, rawPath } = request
  const route = ROUTES.map((pattern) => pattern.exec(rawPath)).find((match) => match !== null)?.groups
  const { name = '', dataset, action = 'revision', revision = 'main', path = '' } = route ?? {}
  if (!(action === 'paths-info' ? ['POST'] : ['GET', 'HEAD']).includes(method))
    throw new S3Error('MethodNotAllowed', 405, 'This hub is read-only. `anvil models push` stores a model.')
  if (rawPath === 'api/whoami-v2') return whoAmI(request)
  if (route === undefined) throw new S3Error('NotFound', 404, 'This hub has no such route.')
  const repo: Repo = { kind: dataset === undefined ? 'model' : 'dataset', name: decodePath(name) }
  if (!isRepoName(repo.name)) throw repoNotFound()
  const answerFor = (one: Repo): Promise<Answer | null> =>
    repoAnswer(request, manifests, one, { action, revision, path }).catch((error: unknown) => {
      if (error instanceof S3Error && error.code === 'RepoNotFound') return null
      throw error
    })
  const exact = await answerFor(repo)
  if (exact !== null) return exact
  for (const other of (await spellingsOf(repo, request.list)).found) {
    const answered = other.name === repo.name ? null : await answerFor(other)
    if (answered !== null) return answered
  }
  throw repoNotFound()
}

async function repoAnswer(request: HubRequest, manifests: Manifests, repo: Repo, asked: Asked): Promise<Answer> {
  const { action, revision, path } = asked
  if (action === 'refs' || action === 'auth-check') {
    const refs = [...(await refsOf(request, repo))]
    const branches = refs.map(([ref, targetCommit]) => ({ name: ref, ref: `refs/heads/${ref}`, targetCommit }))
    return jsonAnswer({ branches, tags: [], converts: [], pullRequests: [] }, 200)
  }
  const commit = await commitOf(request, manifests, repo, decodePath(revision))
  if (action === 'resolve') return resolve(request, commit, decodePath(path))
  if (action === 'raw') return raw(request, commit, decodePath(path))
  if (action === 'tree') return tree(request, commit, decodePath(path).replace(/\/$/, ''))
  if (action === 'revision') return describe(request, commit)
  if (action === 'commits') {
    const commits = jsonAnswer([{ ...lastCommit(commit), authors: [], message: '' }], 200)
    commits.headers.push(['X-Total-Count', '1'])
    return commits
  }
  const { paths, expand } = pathsAsked(await request.text())
  const known = [...new Set(paths)].filter((one) => commit.manifest.entries.has(one))
  return jsonAnswer(await mapInSlices(known, (one) => treeEntry(commit, one, expand)), 200)
}

/** The Python client sends a form, and the JavaScript client sends JSON. */
function pathsAsked(body: string): { paths: string[]; expand: boolean } {
  if (!/^\s*[{[]/.test(body)) {
    const form = new URLSearchParams(body)
    return { paths: form.getAll('paths'), expand: isTrue(form.get('expand') ?? '') }
  }
  let value: unknown
  try {
    value = JSON.parse(body)
  } catch {
    throw invalidRequest('The body is not valid JSON.')
  }
  const { paths, expand } = isObject(value) ? value : {}
  const list: unknown[] = [paths].flat()
  if (!list.every((one) => typeof one === 'string')) throw invalidRequest('`paths` must be a list of paths.')
  return { paths: list, expand: expand === true }
}

function whoAmI({ userName }: HubRequest): Answer {
  if (userName === null) throw new S3Error('Unauthorized', 401, 'There is no token. `anvil token` prints one.')
  return jsonAnswer(
    {
      type: 'user',
      name: userName,
      orgs: [],
      auth: { accessToken: { role: 'read', displayName: `anvil-${userName}` } },
    },
    200,
  )
}

const repoNotFound = (): S3Error =>
  new S3Error('RepoNotFound', 404, 'There is no such repository, or it needs another token: see `anvil token`.')

async function refsOf(request: HubRequest, repo: Repo): Promise<Refs> {
  const refs = await readRefs(request, refsKey(repo))
  if (refs === null) throw repoNotFound()
  return refs
}

async function commitOf(request: HubRequest, manifests: Manifests, repo: Repo, revision: string): Promise<Commit> {
  const sha = isSha1(revision) ? revision : headOf(await refsOf(request, repo), revision)
  const manifest = sha === undefined ? null : await manifests.read(request, manifestKey(repo, sha))
  if (sha !== undefined && manifest !== null) return { repo, sha, manifest }
  if (sha === revision) await refsOf(request, repo)
  throw new S3Error('RevisionNotFound', 404, 'The bucket does not have this revision. `anvil models pull` adds it.')
}

const headOf = (refs: Refs, revision: string): string | undefined =>
  refs.get(revision) ?? (revision === 'HEAD' ? refs.get('main') : undefined)

/**
 * Clients remember for ever that a file is missing if the answer names the commit. So the answer names the commit only
 * if no later pull can add a file.
 */
function entryNotFound({ sha, manifest }: Commit): S3Error {
  const isWhole = manifest.files.length >= manifest.sourceFiles
  const message = isWhole ? 'There is no such file.' : 'There is no such file among those that were pulled.'
  return new S3Error('EntryNotFound', 404, message, { headers: isWhole ? [['X-Repo-Commit', sha]] : [] })
}

async function resolve(request: HubRequest, commit: Commit, path: string): Promise<Answer> {
  const file = commit.manifest.entries.get(path)
  if (!file) throw entryNotFound(commit)
  const etag = `"${hashOf(file)}"`
  const asked = (request.headers.get('if-range') ?? etag) === etag ? request.headers.get('range') : undefined
  // The JavaScript client learns a size from the range 0-0, and takes status 416 for an error.
  const probesEmpty = file.size === 0 && asked === 'bytes=0-0'
  const range = probesEmpty ? undefined : asked
  const conditions = { 'if-match': file.etag, ...(range === undefined ? {} : { range }) }
  const key = fileKey(commit.repo, commit.sha, path)
  const object = await request.read(request.method, key, conditions).catch((cause: unknown) => {
    if (![404, 412].includes(toS3Error(cause).status)) throw cause
    throw new S3Error('Damaged', 409, `${key} was changed or deleted. Pull or push the commit again.`, { cause })
  })
  const headers = object.headers.filter(([name]) => name === 'Content-Range' || name === 'Accept-Ranges')
  if (probesEmpty) headers.push(['Content-Range', 'bytes */0'])
  headers.push(['Content-Type', 'application/octet-stream'], ...fileHeaders(commit, etag))
  return { ...object, headers }
}

/** Returns a file as Git has it. For a file in Git LFS, that is the pointer. */
async function raw(request: HubRequest, commit: Commit, path: string): Promise<Answer> {
  const file = commit.manifest.entries.get(path)
  if (file?.sha256 === undefined) return resolve(request, commit, path)
  const text = lfsPointer(file.sha256, file.size)
  const headers = fileHeaders(commit, `"${file.oid}"`)
  const isProbe = request.headers.get('range') === 'bytes=0-0'
  if (isProbe) headers.push(['Content-Range', `bytes 0-0/${text.length}`])
  const body = { kind: 'text', text: isProbe ? text[0]! : text, contentType: 'text/plain' } as const
  return { status: isProbe ? 206 : 200, headers, body }
}

const fileHeaders = ({ sha }: Commit, etag: string): Answer['headers'] => [
  ['ETag', etag],
  ['X-Repo-Commit', sha],
  ['Cache-Control', 'private, no-cache'],
  // A browser must not run the file as a page.
  ['X-Content-Type-Options', 'nosniff'],
  ['Content-Security-Policy', "sandbox; default-src 'none'"],
]

async function describe({ query, userName }: HubRequest, { repo, sha, manifest }: Commit): Promise<Answer> {
  const hasBlobs = isTrue(query.get('blobs'))
  const siblings = await mapInSlices(manifest.files, (file) => {
    const { path: rfilename, size, oid: blobId } = file
    return JSON.stringify(hasBlobs ? { rfilename, size, blobId, lfs: lfsOf(file, 'sha256') } : { rfilename })
  })
  const { info, stored: lastModified, sourceFiles: anvilSourceFiles } = manifest
  // Older clients fail without these fields. Only a request without a token shows that a repository is public.
  const usual = { private: userName !== null, gated: false, disabled: false, downloads: 0, likes: 0, tags: [] }
  const fields = { ...usual, ...info, _id: repo.name, id: repo.name, sha, lastModified, anvilSourceFiles }
  const text = `${JSON.stringify(fields).slice(0, -1)},"siblings":[${siblings.join()}]}`
  return { ...jsonAnswer(null, 200), body: { kind: 'text', text, contentType: 'application/json' } }
}

/**
 * The cursor is the last path of the page before. It stays valid when a pull adds files. Without a URL for
 * the link to a next page, there is only one page.
 */
async function tree({ query, url }: HubRequest, commit: Commit, folder: string): Promise<Answer> {
  const { entries } = commit.manifest
  if (folder !== '' && entries.get(folder) !== null) throw entryNotFound(commit)
  const prefix = folder === '' ? '' : `${folder}/`
  const recursive = isTrue(query.get('recursive'))
  const cursor = query.get('cursor')
  if (cursor !== undefined && !entries.has(cursor)) throw invalidRequest('The cursor is not valid.')
  const fits = (path: string): boolean => path.startsWith(prefix) && (recursive || !path.includes('/', prefix.length))
  const all = [...entries.keys()]
  const paths = await filterInSlices(all.slice(cursor === undefined ? 0 : all.indexOf(cursor) + 1), fits)
  const expand = isTrue(query.get('expand'))
  const onPage = url === null ? paths : paths.slice(0, PAGE_ENTRIES)
  const page = jsonAnswer(await mapInSlices(onPage, (path) => treeEntry(commit, path, expand)), 200)
  if (onPage.length === paths.length) return page
  const next = new URLSearchParams({ recursive: String(recursive), expand: String(expand), cursor: onPage.at(-1)! })
  page.headers.push(['Link', `<${url}?${next.toString()}>; rel="next"`])
  return page
}

function treeEntry(commit: Commit, path: string, expand: boolean): object {
  const file = commit.manifest.entries.get(path)
  const more = expand ? { lastCommit: lastCommit(commit) } : {}
  if (file) return { type: 'file', path, size: file.size, oid: file.oid, lfs: lfsOf(file, 'oid'), ...more }
  // A manifest does not have Git's ids of folders. The id of the commit stands in for them.
  return { type: 'directory', path, size: 0, oid: commit.sha, ...more }
}

const lastCommit = ({ sha, manifest }: Commit): object => ({ id: sha, title: 'Stored in Anvil', date: manifest.stored })

const lfsOf = ({ sha256, size }: StoredFile, hashField: string): object | undefined =>
  sha256 === undefined ? undefined : { [hashField]: sha256, size, pointerSize: lfsPointer(sha256, size).length }

const isTrue = (text = ''): boolean => /^(true|1)$/i.test(text)

/** The hub's clients repeat a download after status 429, but not after 503. They take status 301 for a success. */
const STATUS_BY_CODE: Record<string, number> = { SlowDown: 429, PermanentRedirect: 400 }

function errorAnswer({ code, status, message, headers, close }: S3Error): Answer {
  const sent = jsonAnswer({ error: message }, STATUS_BY_CODE[code] ?? status)
  sent.headers.push(['X-Error-Code', code], ['X-Error-Message', message.replace(/[^ -~]/g, '?')])
  for (const [name, value] of headers) sent.headers.push([name, value])
  return { ...sent, close }
}
