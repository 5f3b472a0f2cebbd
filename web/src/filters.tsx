/** Controls that filter a list. Each keeps its value in the address, and returns to the first page. */
import type { JSX } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { ProjectView } from '../../src/model/wire/index.ts'
import { useData, withQuery, type Loaded, type Query } from './api.ts'
import { changedQuery, replace, route } from './route.ts'

export const filter = (changes: Query): void => replace(changedQuery({ ...changes, before: null, offset: null }))

export const Search = ({ name, label, hint }: { name: string; label: string; hint: string }): JSX.Element => {
  const current = route.use().query[name] ?? ''
  const [typed, setTyped] = useState(current)
  const box = useRef<HTMLInputElement>(null)
  // Layout effects run before the box is shown, so that no early key is lost.
  useLayoutEffect(() => setTyped((old) => (old.trim() === current ? old : current)), [current])
  useEffect(() => {
    const timer = setTimeout(() => typed.trim() !== current && filter({ [name]: typed.trim() }), 250)
    return () => clearTimeout(timer)
  }, [typed])
  useLayoutEffect(() => {
    const focus = (event: KeyboardEvent): void => {
      if (event.key !== '/' || event.target === box.current) return
      event.preventDefault()
      box.current?.focus()
    }
    addEventListener('keydown', focus)
    return () => removeEventListener('keydown', focus)
  }, [])
  return (
    <input
      ref={box}
      type="search"
      aria-label={label}
      placeholder={`${hint} (press /)`}
      maxLength={100}
      value={typed}
      onInput={(event) => setTyped(event.currentTarget.value)}
    />
  )
}

/** @param options labels by value; the value `''` is the default */
export const Choice = ({ name, label, options }: { name: string; label: string; options: Record<string, string> }): JSX.Element => (
  <select aria-label={label} value={route.use().query[name] ?? ''} onChange={(event) => filter({ [name]: event.currentTarget.value })}>
    {Object.entries(options).map(([value, text]) => (
      <option value={value}>{text}</option>
    ))}
  </select>
)

/** Shown only if there is a choice. */
export const ProjectChoice = (): JSX.Element | null => {
  const { project } = route.use().query
  const projects = useData<{ projects: ProjectView[] }>('/projects', 'once').data?.projects ?? []
  if (projects.length < 2 && !project) return null
  return (
    <Choice
      name="project"
      label="Project"
      options={{ '': 'All projects', ...Object.fromEntries(projects.map(({ name }) => [name, name])) }}
    />
  )
}

/** Reads a list in the chosen project. */
export const useList = <T,>(path: string, query: Query = {}): Loaded<T> =>
  useData<T>(withQuery(path, { ...query, project: route.use().query['project'] }))

export const Mine = (): JSX.Element => (
  <label class="check">
    <input
      type="checkbox"
      checked={'mine' in route.use().query}
      onChange={(event) => filter({ mine: event.currentTarget.checked ? 1 : null })}
    />
    Mine
  </label>
)
