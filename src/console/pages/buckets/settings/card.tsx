import type { ComponentChildren, VNode } from 'preact'
import { isRefused, messageOf } from '../../../api/http.ts'
import type { Loaded } from '../../../ui/load.ts'

interface CardProps<T> {
  title: string
  about?: ComponentChildren
  of: Loaded<T>
  actions?: ComponentChildren
  children: (value: T) => ComponentChildren
}

/**
 * One part of a page. If its data cannot be loaded, the card shows the reason, and the rest of the page still works.
 */
export function Card<T>({ title, about, of: { value, error }, actions, children }: CardProps<T>): VNode {
  return (
    <section class="card" aria-label={title}>
      <div class="setting">
        <div class="about">
          <h2>{title}</h2>
          {about !== undefined && <p>{about}</p>}
        </div>
        {value !== undefined && actions}
      </div>
      {value !== undefined
        ? children(value)
        : error !== null && (
            <div class="setting muted">{isRefused(error) ? 'You may not see this.' : messageOf(error)}</div>
          )}
    </section>
  )
}
