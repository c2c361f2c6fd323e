/** Answers the reading routes of the Hugging Face hub from the objects of a bucket. See README.md. */
import { filterInSlices, mapInSlices } from '../../../shared/time-slices.ts'
import type { Hub, HubRequest } from '../../gateway/features.ts'
import { type Answer, jsonAnswer } from '../../gateway/http/answer.ts'
import { invalidRequest, S3Error, toS3Error } from '../../s3/errors.ts'
import { decodePath } from '../../s3/percent.ts'
import { Manifests, readRefs } from './documents.ts'
import { fileKey, hashOf, isRepoName, isSha1, lfsPointer, manifestKey, refsKey } from './layout.ts'
import type { Manifest, Refs, Repo, StoredFile } from './layout.ts'

const REPO = '(?<name>(?:[^/]+/)?[^/]+)'
const API = `^api/(?:models|(?<dataset>datasets))/${REPO}`
/** The first route that fits decides. Clients encode the slashes in a revision. */
const ROUTES = [
  `${API}/(?<action>refs|auth-check)$`,
  `${API}/(?<action>revision|tree|paths-info|commits)/(?<revision>[^/]+)(?:/(?<path>.*))?$`,
  `${API}$`,
  `^(?<dataset>datasets/)?${REPO}/(?<action>resolve)/(?<revision>[^/]+)/(?<path>.+)$`,
].map((source) => new RegExp(source))

const PAGE_ENTRIES = 1000

interface Commit {
  repo: Repo
  sha: string
  manifest: Manifest
}

export function createHub(): Hub {
  const manifests = new Manifests()
  return { answer: (request) => answer(request, manifests), errorAnswer }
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
  if (action === 'refs' || action === 'auth-check') {
    const refs = [...(await refsOf(request, repo))]
    const branches = refs.map(([ref, targetCommit]) => ({ name: ref, ref: `refs/heads/${ref}`, targetCommit }))
    return jsonAnswer({ branches, tags: [], converts: [], pullRequests: [] }, 200)
  }
  const commit = await commitOf(request, manifests, repo, decodePath(revision))
  const { sha, manifest } = commit
  if (action === 'resolve') return resolve(request, commit, decodePath(path))
  if (action === 'tree') return tree(request, commit, decodePath(path).replace(/\/$/, ''))
  if (action === 'revision') return describe(request, commit)
  if (action === 'commits')
    return jsonAnswer([{ id: sha, authors: [], date: manifest.stored, title: 'Stored in Anvil', message: '' }], 200)
  const paths = [...new Set((await request.form()).getAll('paths'))].filter((one) => manifest.entries.has(one))
  return jsonAnswer(await mapInSlices(paths, (one) => treeEntry(commit, one)), 200)
}

function whoAmI({ userName }: HubRequest): Answer {
  if (userName === null) throw new S3Error('Unauthorized', 401, 'There is no token. `anvil token` prints one.')
  return jsonAnswer({ type: 'user', name: userName, orgs: [], auth: { accessToken: { role: 'read' } } }, 200)
}

const repoNotFound = (): S3Error =>
  new S3Error('RepoNotFound', 404, 'There is no such repository, or it needs another token: see `anvil token`.')

async function refsOf(request: HubRequest, repo: Repo): Promise<Refs> {
  const refs = await readRefs(request, refsKey(repo))
  if (refs === null) throw repoNotFound()
  return refs
}

async function commitOf(request: HubRequest, manifests: Manifests, repo: Repo, revision: string): Promise<Commit> {
  const sha = isSha1(revision) ? revision : (await refsOf(request, repo)).get(revision)
  const manifest = sha === undefined ? null : await manifests.read(request, manifestKey(repo, sha))
  if (sha !== undefined && manifest !== null) return { repo, sha, manifest }
  if (sha === revision) await refsOf(request, repo)
  throw new S3Error('RevisionNotFound', 404, 'The bucket does not have this revision. `anvil models pull` adds it.')
}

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
  const range = (request.headers.get('if-range') ?? etag) === etag ? request.headers.get('range') : undefined
  const conditions = { 'if-match': file.etag, ...(range === undefined ? {} : { range }) }
  const key = fileKey(commit.repo, commit.sha, path)
  const object = await request.read(request.method, key, conditions).catch((cause: unknown) => {
    if (![404, 412].includes(toS3Error(cause).status)) throw cause
    throw new S3Error('Damaged', 409, `${key} was changed or deleted. Pull or push the commit again.`, { cause })
  })
  const headers = object.headers.filter(([name]) => name === 'Content-Range' || name === 'Accept-Ranges')
  headers.push(['ETag', etag], ['X-Repo-Commit', commit.sha])
  headers.push(['Content-Type', 'application/octet-stream'], ['Cache-Control', 'private, no-cache'])
  // A browser must not run the file as a page.
  headers.push(['X-Content-Type-Options', 'nosniff'], ['Content-Security-Policy', "sandbox; default-src 'none'"])
  return { ...object, headers }
}

async function describe({ query }: HubRequest, { repo, sha, manifest }: Commit): Promise<Answer> {
  const hasBlobs = isTrue(query.get('blobs'))
  const siblings = await mapInSlices(manifest.files, (file) => {
    const { path: rfilename, size, oid: blobId } = file
    return JSON.stringify(hasBlobs ? { rfilename, size, blobId, lfs: lfsOf(file, 'sha256') } : { rfilename })
  })
  const { info, stored: lastModified, sourceFiles: anvilSourceFiles } = manifest
  const fields = { ...info, id: repo.name, sha, lastModified, gated: false, disabled: false, anvilSourceFiles }
  const text = `${JSON.stringify(fields).slice(0, -1)},"siblings":[${siblings.join()}]}`
  return { ...jsonAnswer(null, 200), body: { kind: 'text', text, contentType: 'application/json' } }
}

/** The cursor is the last path of the page before. It stays valid when a pull adds files. */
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
  const entriesOfPage = paths.slice(0, PAGE_ENTRIES).map((path) => treeEntry(commit, path))
  const page = jsonAnswer(entriesOfPage, 200)
  if (paths.length <= PAGE_ENTRIES) return page
  const next = new URLSearchParams({ recursive: String(recursive), cursor: paths[PAGE_ENTRIES - 1]! })
  page.headers.push(['Link', `<${url}?${next.toString()}>; rel="next"`])
  return page
}

function treeEntry({ sha, manifest }: Commit, path: string): object {
  const file = manifest.entries.get(path)
  if (file) return { type: 'file', path, size: file.size, oid: file.oid, lfs: lfsOf(file, 'oid') }
  // A manifest does not have Git's ids of folders. The id of the commit stands in for them.
  return { type: 'directory', path, size: 0, oid: sha }
}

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
