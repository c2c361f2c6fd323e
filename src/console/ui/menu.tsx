/** A button that opens a menu. The arrow keys move through the menu, and Escape closes it. */
import type { VNode } from 'preact'
import { useId, useRef } from 'preact/hooks'
import { messageOf } from '../api/http.ts'
import { Icon, type IconName } from './icons.tsx'
import { toast } from './toast.tsx'

export type MenuItem =
  | { text: string; icon?: IconName; danger?: boolean; run: () => unknown }
  | { text: string; icon?: IconName; href: string; download: string }
  | 'line'
  | false

interface MenuProps {
  label: string
  items: readonly MenuItem[]
  class?: string
  children?: preact.ComponentChildren
}

export function Menu({ label, items, class: className = 'button plain icon', children }: MenuProps): VNode {
  const id = useId()
  const menu = useRef<HTMLDivElement>(null)
  const button = useRef<HTMLButtonElement>(null)
  // Open the menu and move the focus in one step. The browser's `toggle` event is too late for that: it may come after
  // the next key press. The button still needs `popovertarget`, so that its click does not count as a click outside.
  const toggle = (event: MouseEvent): void => {
    event.preventDefault()
    if (!menu.current!.togglePopover()) return
    const { left, right, top, bottom } = button.current!.getBoundingClientRect()
    const { offsetWidth, offsetHeight, style } = menu.current!
    style.left = `${Math.max(8, left + offsetWidth > innerWidth - 8 ? right - offsetWidth : left)}px`
    style.top = `${bottom + offsetHeight + 12 > innerHeight ? Math.max(8, top - offsetHeight - 4) : bottom + 4}px`
    menu.current!.querySelector<HTMLElement>('[role=menuitem]')?.focus()
  }
  const move = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key]
    if (event.key === 'Tab') menu.current!.hidePopover()
    if (step === undefined) return
    event.preventDefault()
    const entries = [...menu.current!.querySelectorAll<HTMLElement>('[role=menuitem]')]
    entries[(entries.indexOf(document.activeElement as HTMLElement) + step + entries.length) % entries.length]?.focus()
  }
  const choose = (run: () => unknown): void => {
    menu.current!.hidePopover()
    const result = run()
    if (result instanceof Promise) result.catch((error: unknown) => toast(messageOf(error), 'bad'))
  }
  return (
    <>
      <button
        ref={button}
        type="button"
        class={className}
        aria-label={children === undefined ? label : undefined}
        aria-haspopup="menu"
        popovertarget={id}
        onClick={toggle}
      >
        {children ?? <Icon name="more" />}
      </button>
      <div ref={menu} id={id} class="menu" popover="auto" role="menu" aria-label={label} onKeyDown={move}>
        {items.map((item, i) => {
          if (item === false) return null
          if (item === 'line') return <hr key={i} />
          const content = (
            <>
              {item.icon !== undefined && <Icon name={item.icon} />}
              {item.text}
            </>
          )
          return 'href' in item ? (
            <a
              key={item.text}
              role="menuitem"
              tabIndex={-1}
              href={item.href}
              download={item.download}
              onClick={() => menu.current!.hidePopover()}
            >
              {content}
            </a>
          ) : (
            <button
              key={item.text}
              type="button"
              role="menuitem"
              tabIndex={-1}
              class={item.danger === true ? 'danger' : ''}
              onClick={() => choose(item.run)}
            >
              {content}
            </button>
          )
        })}
      </div>
    </>
  )
}
