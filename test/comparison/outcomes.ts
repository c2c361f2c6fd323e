/** Compares what a client has got from MinIO with what it has got from Anvil. */
import assert from 'node:assert/strict'

/**
 * The result of one call. Each program in `sdks/` prints one for each line, after a first line `{"methods": […]}` with
 * the public methods of its SDK that send a request.
 */
export interface Outcome {
  /** The method, and perhaps `: ` and the variant. */
  name: string
  value?: unknown
  /** The code of the error. */
  error?: string
}

/** These fields describe the server, the connection or the namespace of XML. */
const OWN_FIELDS =
  /^((raw)?headers|XMLName|request_?id|host_?id|owner.*|initiator|grantee|sequencer|location|url|speed|duration)$/i
/** Each server chooses these values. Only whether there is one is compared. */
const ID_FIELDS = /^(\w*version_?id|\w*upload_?id(Marker)?)$/i
const TIME = /20[2-8]\d-\d\d-\d\d[T ]\d\d:\d\d[\d:.]*(Z|[+-]\d\d:\d\d| UTC)?|\w{3}, \d\d \w{3} 20[2-8]\d [\d:]+ GMT/g

/** Yields each leaf of a value with its path. Empty values count as missing. */
function* leavesOf(value: unknown, path: string, field = ''): Generator<[string, string]> {
  if (typeof value === 'object' && value !== null) {
    // MinIO returns the actions of a policy in any order.
    const entries = Object.entries(field === 'Action' && Array.isArray(value) ? value.map(String).toSorted() : value)
    for (const [name, inner] of entries)
      if (!OWN_FIELDS.test(name.replace(/^_/, ''))) yield* leavesOf(inner, `${path}.${name}`, name)
  } else if (value !== null && value !== undefined && value !== '') {
    const isId = ID_FIELDS.test(field) && value !== 'null'
    yield [
      path,
      isId
        ? 'an id'
        : JSON.stringify(value)
            .replace(TIME, 'a time')
            .replace(/127\.0\.0\.1:\d+/g, 'server'),
    ]
  }
}

/** Returns a line for each difference, such as `python stat_object: a.txt .size: 5 ≠ 6`. MinIO's value comes first. */
export function differencesOf(client: string, theirs: Outcome[], ours: Outcome[]): string[] {
  const namesOf = (outcomes: Outcome[]): string[] => outcomes.map(({ name }) => name)
  assert.deepEqual(namesOf(ours), namesOf(theirs))
  return theirs.flatMap(({ name, value, error }, i) => {
    const other = ours[i]!
    if (error !== other.error) return [`${client} ${name}: ${error ?? 'success'} ≠ ${other.error ?? 'success'}`]
    const [expected, actual] = [new Map(leavesOf(value, '')), new Map(leavesOf(other.value, ''))]
    return [...new Set([...expected.keys(), ...actual.keys()])]
      .filter((path) => expected.get(path) !== actual.get(path))
      .map((path) => `${client} ${name} ${path}: ${expected.get(path) ?? 'nothing'} ≠ ${actual.get(path) ?? 'nothing'}`)
  })
}
