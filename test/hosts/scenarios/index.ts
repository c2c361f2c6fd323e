import type { Scenario } from '../steps.ts'
import { compose } from './compose.ts'
import { composeHa } from './compose-ha.ts'
import { containerAlone } from './container-alone.ts'
import { failovers, flapping } from './failovers.ts'
import { growth } from './growth.ts'
import { incidents } from './incidents.ts'
import { ipv6 } from './ipv6.ts'
import { lateLink } from './late-link.ts'
import { lostHost } from './lost-host.ts'
import { minioCompose } from './minio-compose.ts'
import { newAddress } from './new-address.ts'
import { oldestGlibc } from './oldest-glibc.ts'
import { oneHost } from './one-host.ts'
import { publishedAlone, publishedPorts } from './published.ts'
import { kubernetes } from './kubernetes.ts'
import { operatorsDay } from './operators-day.ts'
import { packages } from './package.ts'
import { partition } from './partition.ts'
import { reboots } from './reboots.ts'
import { dockerRun, recipes, testcontainersRecipe } from './recipes.ts'
import { inContainers, asProcesses, type Runtime } from './runtime.ts'
import { smallPackets } from './small-packets.ts'
import { tutorial } from './tutorial.ts'
import { upgrade } from './upgrade.ts'
import { wayToPatroni } from './way-to-patroni.ts'

export type Kind = 'hosts' | 'container'

/** @param wanted parts of titles; without any, all scenarios of the kind are chosen */
export const chosenScenarios = (kind: Kind, wanted: readonly string[]): Scenario[] =>
  scenarios[kind].filter(
    ({ title }) => wanted.length === 0 || wanted.some((part) => title.toLowerCase().includes(part.toLowerCase())),
  )

const withMirror = (runtime: Runtime): Scenario[] => [
  growth(runtime),
  reboots(runtime),
  failovers(runtime, 3),
  failovers(runtime, 5),
  flapping(runtime),
  ...(['token', 'tutorial'] as const).flatMap((setUp) => [
    lostHost(runtime, setUp, 'destroyed'),
    lostHost(runtime, setUp, 'cut off'),
    wayToPatroni(runtime, setUp),
  ]),
]

const scenarios: Record<Kind, Scenario[]> = {
  hosts: [
    oneHost(asProcesses),
    publishedAlone(asProcesses),
    tutorial(asProcesses),
    publishedPorts(asProcesses),
    ipv6(asProcesses),
    partition(asProcesses),
    incidents,
    operatorsDay(asProcesses),
    upgrade(asProcesses),
    ...withMirror(asProcesses),
    lateLink(asProcesses),
    smallPackets(asProcesses),
    newAddress(asProcesses),
    packages('x64'),
    packages('arm64'),
    oldestGlibc,
  ],
  container: [
    containerAlone,
    dockerRun,
    compose,
    composeHa,
    recipes,
    ...minioCompose,
    testcontainersRecipe,
    tutorial(inContainers),
    upgrade(inContainers),
    ...withMirror(inContainers),
    kubernetes,
  ],
}
