/** The objects of a bucket, as folders. The address holds the folder, the search and the open object. */
import type { VNode } from 'preact'
import { useCallback, useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { versioningOf } from '../../api/buckets.ts'
import { messageOf } from '../../api/http.ts'
import { deleteObjects, MAX_DELETED } from '../../api/s3.ts'
import { objectLink } from '../../api/session.ts'
import { go, href, route, withQuery } from '../../router.ts'
import { type Chosen, chosenFiles, droppedFiles } from '../../transfer/dropped.ts'
import { Button, Empty } from '../../ui/controls.tsx'
import { count, number } from '../../ui/format.ts'
import { Icon } from '../../ui/icons.tsx'
import { useLoad } from '../../ui/load.ts'
import { Menu, type MenuItem } from '../../ui/menu.tsx'
import { Failure, Page } from '../../ui/page.tsx'
import { toast } from '../../ui/toast.tsx'
import { Details } from './details.tsx'
import { FindByTag, tagText } from './find-by-tag.tsx'
import { FolderListing, type Order, ordered, type Row, type Selection, type View } from './listing.ts'
import { NewFolder } from './new-folder.tsx'
import { askToDelete, Removal } from './removal.tsx'
import { Rename } from './rename.tsx'
import { Rows } from './rows.tsx'
import { ShareDialog } from './share.tsx'
import { uploadsEnded, upload } from './uploads.ts'

const TYPING_MS = 150

export function BrowserPage({ bucket }: { bucket: string }): VNode {
  const { query } = route.value
  const folder = query.get('folder') ?? ''
  const search = query.get('search') ?? ''
  const deleted = query.get('deleted') !== null
  const tags = query.get('tags') ?? ''
  const open = query.get('object') ?? ''
  const here = (changes: Record<string, string>): string =>
    withQuery(href('/buckets', bucket), { folder, search, deleted: deleted ? 'shown' : '', tags, ...changes })

  const versioning = useLoad(`versioning ${bucket}`, (signal) => versioningOf(bucket, signal))
  const [listing, reload] = useListing({ bucket, folder, search, deleted: deleted && tags === '', tags })
  const [selected, setSelected] = useState<Selection>(new Map())
  const [order, setOrder] = useState<{ by: Order; descending: boolean }>({ by: 'name', descending: false })
  const [sharing, setSharing] = useState('')
  const [naming, setNaming] = useState(false)
  const [renaming, setRenaming] = useState('')
  const [findingTag, setFindingTag] = useState(false)
  useEffect(() => setSelected(new Map()), [bucket, folder, search, deleted, tags])

  const rows = useMemo(
    () => (listing.complete ? ordered(listing.rows, order.by, order.descending) : listing.rows),
    [listing.rows, listing.complete, order],
  )
  const chosen = [...selected.values()]
  const remove = (some: readonly Row[]): void => {
    const present = some.filter(({ kind }) => kind !== 'deleted')
    if (present.length > 0)
      askToDelete({
        bucket,
        rows: present,
        keepsVersions: versioning.value === 'Enabled',
        onDone: () => {
          setSelected(new Map())
          if (present.some(({ key }) => key === open)) go(here({ object: '' }), { replace: true })
          reload()
        },
      })
  }
  const restore = async (some: readonly Row[]): Promise<void> => {
    // An object is back when its delete marker is deleted.
    for (let i = 0; i < some.length; i += MAX_DELETED) {
      const [refused] = await deleteObjects(
        bucket,
        some.slice(i, i + MAX_DELETED).map(({ key, versionId }) => ({ key, versionId: versionId! })),
      )
      if (refused !== undefined) throw new Error(refused.message)
    }
    toast(`${count(some.length, 'object')} restored.`)
    setSelected(new Map())
    reload()
  }
  const openRow = (row: Row): void => {
    if (row.kind === 'folder') go(here({ folder: row.key, search: '', object: '' }))
    else if (row.kind === 'object') go(here({ object: row.key }), { replace: open !== '' })
  }
  const menuOf = (row: Row): MenuItem[] =>
    row.kind === 'deleted'
      ? [{ text: 'Restore', icon: 'restore', run: () => restore([row]) }]
      : [
          { text: 'Open', icon: row.kind === 'folder' ? 'folder' : 'file', run: () => openRow(row) },
          row.kind === 'object' && {
            text: 'Download',
            icon: 'download',
            href: objectLink(bucket, row.key),
            download: row.name,
          },
          row.kind === 'object' && { text: 'Share', icon: 'share', run: () => setSharing(row.key) },
          row.kind === 'object' && { text: 'Rename', icon: 'edit', run: () => setRenaming(row.key) },
          'line',
          { text: 'Delete', icon: 'trash', danger: true, run: () => remove([row]) },
        ]

  const picker = useRef<HTMLInputElement>(null)
  const pick = (isFolder: boolean): void => {
    picker.current!.webkitdirectory = isFolder
    picker.current!.click()
  }
  const send = (files: readonly Chosen[]): void =>
    upload(
      bucket,
      files.map(({ path, file }) => ({ key: folder + path, file })),
    )
  const add = (
    <Menu
      label="Upload"
      class="button primary"
      items={[
        { text: 'Files', icon: 'file', run: () => pick(false) },
        { text: 'A folder', icon: 'folder', run: () => pick(true) },
      ]}
    >
      <Icon name="upload" />
      Upload
    </Menu>
  )
  const parts = folder.split('/').slice(0, -1)
  const title = [
    ['Buckets', '/buckets'] as const,
    ...[bucket, ...parts].map((name, i) =>
      i === parts.length
        ? name
        : ([
            name,
            withQuery(href('/buckets', bucket), {
              folder: parts
                .slice(0, i)
                .map((part) => `${part}/`)
                .join(''),
            }),
          ] as const),
    ),
  ]

  return (
    <Page
      title={title}
      filled
      actions={
        <a class="button" href={href('/buckets', bucket, 'settings')}>
          <Icon name="settings" />
          <span class="wide-text">Settings</span>
        </a>
      }
    >
      <div class="browser">
        <DropZone onFiles={send} where={parts.at(-1) ?? bucket}>
          <div class="toolbar">
            {selected.size === 0 ? (
              <>
                <Search value={search} onSearch={(text) => go(here({ search: text }), { replace: true })} />
                {tags === '' ? (
                  <Button kind="plain" class="optional" icon="tag" onClick={() => setFindingTag(true)}>
                    Find by tag
                  </Button>
                ) : (
                  <Button
                    icon="close"
                    aria-label={`Do not search for the tag ${tagText(tags)}`}
                    onClick={() => go(here({ tags: '' }), { replace: true })}
                  >
                    {tagText(tags)}
                  </Button>
                )}
                <span class="grow" />
                {tags === '' && versioning.value !== undefined && versioning.value !== '' && (
                  <Button
                    kind="plain"
                    class="optional"
                    icon="restore"
                    aria-pressed={deleted}
                    onClick={() => go(here({ deleted: deleted ? '' : 'shown' }), { replace: true })}
                  >
                    {deleted ? 'Hide deleted' : 'Show deleted'}
                  </Button>
                )}
                <Button icon="folder" class="optional" onClick={() => setNaming(true)}>
                  New folder
                </Button>
                {add}
              </>
            ) : (
              <>
                <b>{number(selected.size)} selected</b>
                <Button kind="plain" icon="close" onClick={() => setSelected(new Map())}>
                  Clear
                </Button>
                <span class="grow" />
                {chosen.some(({ kind }) => kind === 'deleted') && (
                  <Button icon="restore" onClick={() => restore(chosen.filter(({ kind }) => kind === 'deleted'))}>
                    Restore
                  </Button>
                )}
                {chosen.every(({ kind }) => kind === 'object') && (
                  <Button icon="download" onClick={() => download(bucket, chosen)}>
                    Download
                  </Button>
                )}
                <Button kind="danger" icon="trash" onClick={() => remove(chosen)}>
                  Delete
                </Button>
              </>
            )}
          </div>
          {tags !== '' && listing.error === null && <Searched {...listing} />}
          {listing.error !== null && rows.length === 0 ? (
            <Failure error={listing.error} retry={async () => reload()} />
          ) : !listing.began ? (
            <div class="rows" />
          ) : rows.length === 0 && listing.complete ? (
            tags !== '' ? (
              <Empty icon="tag" title="Nothing found">
                No object here has this tag.
              </Empty>
            ) : search !== '' ? (
              <Empty icon="search" title="Nothing found">
                No name in this folder begins with this text.
              </Empty>
            ) : (
              <Empty
                icon="upload"
                title="Drop files or folders here"
                actions={
                  <Button icon="file" onClick={() => pick(false)}>
                    Choose files
                  </Button>
                }
              >
                {folder === '' ? 'This bucket is empty.' : 'This folder is empty.'}
              </Empty>
            )
          ) : (
            <Rows
              rows={rows}
              complete={listing.complete || tags !== ''}
              error={listing.error}
              onEnd={listing.more}
              selected={selected}
              onSelect={setSelected}
              open={open}
              onOpen={openRow}
              onDelete={remove}
              menuOf={menuOf}
              order={order}
              onOrder={(by) => setOrder({ by, descending: order.by === by ? !order.descending : by !== 'name' })}
            />
          )}
        </DropZone>
        {open !== '' && (
          <Details
            key={open}
            bucket={bucket}
            objectKey={open}
            keepsVersions={(versioning.value ?? '') !== ''}
            onClose={() => go(here({ object: '' }), { replace: true })}
            onShare={() => setSharing(open)}
            onChange={reload}
            onDelete={() =>
              remove([{ kind: 'object', key: open, name: open.split('/').at(-1)!, size: 0, modified: '' }])
            }
          />
        )}
      </div>
      <input
        ref={picker}
        type="file"
        multiple
        hidden
        aria-label="Files to upload"
        onChange={(event) => {
          send(chosenFiles(event.currentTarget.files ?? []))
          event.currentTarget.value = ''
        }}
      />
      <Removal />
      {sharing !== '' && <ShareDialog bucket={bucket} objectKey={sharing} onClose={() => setSharing('')} />}
      {renaming !== '' && (
        <Rename
          bucket={bucket}
          objectKey={renaming}
          onClose={() => setRenaming('')}
          onDone={(key) => {
            if (renaming === open) go(here({ object: key }), { replace: true })
            setSelected(new Map())
            reload()
          }}
        />
      )}
      {findingTag && (
        <FindByTag onClose={() => setFindingTag(false)} onFind={(found) => go(here({ tags: found, object: '' }))} />
      )}
      {naming && (
        <NewFolder
          bucket={bucket}
          folder={folder}
          onClose={() => setNaming(false)}
          onDone={(key) => go(here({ folder: key, search: '' }))}
        />
      )}
    </Page>
  )
}

interface ShownListing extends Pick<FolderListing, 'rows' | 'complete' | 'began' | 'error' | 'searched' | 'loading'> {
  more: () => void
}

const NO_LISTING = { rows: [], complete: false, began: false, error: null, searched: 0, loading: true }

function useListing({ bucket, folder, search, deleted, tags }: View): [ShownListing, () => void] {
  const [, redraw] = useState(0)
  /** The listing whose rows are shown. The old rows stay until the new ones are here, so that nothing flickers. */
  const current = useRef<FolderListing | null>(null)
  const newest = useRef<FolderListing | null>(null)
  const begin = useCallback(() => {
    newest.current?.stop()
    const listing = new FolderListing({ bucket, folder, search, deleted, tags }, () => {
      current.current = listing
      redraw((drawn) => drawn + 1)
    })
    newest.current = listing
    void listing.more()
  }, [bucket, folder, search, deleted, tags])
  useEffect(() => {
    begin()
    return () => newest.current?.stop()
  }, [begin])
  const ended = uploadsEnded.value
  useEffect(() => {
    if (ended > 0) begin()
  }, [ended])
  const more = useCallback(() => void current.current?.more(), [])
  const { rows, complete, began, error, searched, loading } = current.current ?? NO_LISTING
  return [{ rows, complete, began, error, searched, loading, more }, begin]
}

/** Says how far a search by tags has come. */
function Searched({ rows, complete, searched, loading, more }: ShownListing): VNode {
  return (
    <div class="toolbar">
      <span class="muted" role="status">
        Looked through {complete && 'all '}
        {count(searched, 'object')}
        {!complete && ' so far'}, and found {number(rows.length)}.
      </span>
      {loading ? <Icon name="spinner" /> : !complete && <Button onClick={more}>Continue</Button>}
    </div>
  )
}

function Search({ value, onSearch }: { value: string; onSearch: (text: string) => void }): VNode {
  const timer = useRef(0)
  const [text, setText] = useState(value)
  // While the user types, the text is newer than the address.
  useEffect(() => {
    if (document.activeElement?.matches('[type=search]') !== true) setText(value)
  }, [value])
  return (
    <div class="with-icon filter">
      <Icon name="search" />
      <input
        class="input"
        type="search"
        aria-label="Names in this folder that begin with"
        placeholder="Name begins with …"
        value={text}
        onInput={({ currentTarget }) => {
          setText(currentTarget.value)
          clearTimeout(timer.current)
          timer.current = Number(setTimeout(() => onSearch(currentTarget.value), TYPING_MS))
        }}
      />
    </div>
  )
}

function DropZone({
  onFiles,
  where,
  children,
}: {
  onFiles: (files: readonly Chosen[]) => void
  where: string
  children: preact.ComponentChildren
}): VNode {
  const [over, setOver] = useState(0)
  const hasFiles = (event: DragEvent): boolean => event.dataTransfer?.types.includes('Files') === true
  return (
    <div
      class="drop-zone"
      onDragEnter={(event) => hasFiles(event) && setOver((depth) => depth + 1)}
      onDragLeave={(event) => hasFiles(event) && setOver((depth) => depth - 1)}
      onDragOver={(event) => hasFiles(event) && event.preventDefault()}
      onDrop={(event) => {
        event.preventDefault()
        setOver(0)
        droppedFiles(event.dataTransfer!).then(onFiles, (error: unknown) => toast(messageOf(error), 'bad'))
      }}
    >
      {children}
      {over > 0 && (
        <div class="drop-here">
          <Icon name="upload" size={28} />
          <b>Drop to upload to {where}</b>
        </div>
      )}
    </div>
  )
}

/** Starts one download per object. The browser asks the user once whether the page may save several files. */
async function download(bucket: string, rows: readonly Row[]): Promise<void> {
  for (const { key, name } of rows) {
    Object.assign(document.createElement('a'), { href: objectLink(bucket, key), download: name }).click()
    // Browsers ignore downloads that a page starts too quickly one after another.
    await new Promise((resolve) => setTimeout(resolve, 200))
  }
}
