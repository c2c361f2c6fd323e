/** A search dialog that opens buckets and pages by their names. */
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { listBuckets } from '../api/buckets.ts'
import { session } from '../api/session.ts'
import { go, href } from '../router.ts'
import { useModal } from '../ui/dialog.tsx'
import { Icon, type IconName } from '../ui/icons.tsx'
import { useLoad } from '../ui/load.ts'

interface Place {
  name: string
  about: string
  to: string
  icon: IconName
}

const MAX_SHOWN = 12

export function Finder({ onClose }: { onClose: () => void }): VNode {
  const modal = useModal(onClose)
  const [wanted, setWanted] = useState('')
  const [at, setAt] = useState(0)
  const buckets = useLoad('buckets', listBuckets)

  const places: Place[] = [
    ...(buckets.value ?? []).map(({ name }): Place => ({
      name,
      about: 'Bucket',
      to: href('/buckets', name),
      icon: 'bucket',
    })),
    ...(session.value!.operator
      ? [
          { name: 'Overview', about: 'Page', to: '/overview', icon: 'overview' as const },
          { name: 'Operations', about: 'Page', to: '/operations', icon: 'operations' as const },
        ]
      : []),
    { name: 'Buckets', about: 'Page', to: '/buckets', icon: 'bucket' },
    { name: 'Users', about: 'Access', to: '/access/users', icon: 'people' },
    { name: 'Groups', about: 'Access', to: '/access/groups', icon: 'people' },
    { name: 'Roles', about: 'Access', to: '/access/roles', icon: 'people' },
    { name: 'Policies', about: 'Access', to: '/access/policies', icon: 'people' },
    { name: 'Who may do what?', about: 'Access', to: '/access/check', icon: 'people' },
  ]
  const found = places
    .filter(({ name }) => name.toLowerCase().includes(wanted.trim().toLowerCase()))
    .slice(0, MAX_SHOWN)
  const choose = (place: Place | undefined): void => {
    if (place === undefined) return
    onClose()
    go(place.to)
  }
  const press = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key]
    if (step === undefined && event.key !== 'Enter') return
    // Without this, Enter would also press the button that gets the focus back.
    event.preventDefault()
    if (step === undefined) choose(found[at])
    else setAt((at + step + found.length) % Math.max(1, found.length))
  }
  return (
    <dialog
      {...modal}
      class="finder"
      aria-label="Find"
      onClick={(event) => event.target === event.currentTarget && onClose()}
    >
      <div class="finder-input">
        <Icon name="search" />
        <input
          type="text"
          role="combobox"
          aria-label="Find a bucket or a page"
          aria-expanded="true"
          aria-controls="finder-list"
          aria-activedescendant={found.length > 0 ? `place-${at}` : undefined}
          placeholder="Find a bucket or a page"
          value={wanted}
          onKeyDown={press}
          onInput={(event) => {
            setWanted(event.currentTarget.value)
            setAt(0)
          }}
        />
      </div>
      <div id="finder-list" role="listbox" aria-label="Places">
        {found.map((place, i) => (
          <div
            key={place.to}
            id={`place-${i}`}
            role="option"
            aria-selected={i === at}
            onClick={() => choose(place)}
            onPointerMove={() => setAt(i)}
          >
            <Icon name={place.icon} />
            <span class="grow cut">{place.name}</span>
            <span class="muted small">{place.about}</span>
          </div>
        ))}
      </div>
      {found.length === 0 && <p class="muted finder-none">Nothing has this name.</p>}
    </dialog>
  )
}
