/** Why objects could not be moved to another storage class, from the logs of the nodes. */
import type { NodeProcess } from '../support/node-process.ts'
import type { Findings } from './findings.ts'
import type { Weather } from './weather.ts'

const MESSAGE = 'an object could not be moved to another storage class'

/** Returns a line for each cause. A failure is a finding if no fault was at work, or if its cause is a bug. */
export function failedTransitions(nodes: readonly NodeProcess[], weather: Weather, findings: Findings): string[] {
  const failures = nodes
    .flatMap((node) => node.log().split('\n'))
    // A kill may have cut a line off.
    .filter((line) => line.includes(MESSAGE) && line.endsWith('"}') && line.lastIndexOf('{"level"') === 0)
    .map((line) => {
      const { time, err, msg } = JSON.parse(line) as { time: string | number; err: { message: string }; msg: string }
      const cause = `${/\((\w+)\)/.exec(msg)![1]}: ${err.message.replaceAll(/\b[\da-f]{32}\b|12D3Koo\w+|\d+/g, 'N').slice(0, 200)}`
      const fault = weather.faultAt(new Date(time).getTime())
      if (fault === undefined || cause.startsWith('Internal'))
        findings.add('a transition that failed without a reason', line.slice(0, 1500))
      return { cause, fault }
    })
  return [...Map.groupBy(failures, ({ cause }) => cause)].map(
    ([cause, same]) => `${same.length} × ${cause} (the first: ${same[0]!.fault ?? 'no fault'})`,
  )
}
