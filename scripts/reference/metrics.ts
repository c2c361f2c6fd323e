/** Makes docs/reference/metrics.md from the registries that a node serves. */
import { type MetricObject, Registry } from 'prom-client'
import { nodeMetrics, type NodeMetricsSources } from '../../src/main/node/metrics.ts'
import { createThreadMetrics } from '../../src/main/observability/thread-metrics.ts'

const HEAD = `# Metrics

Each node serves these metrics for Prometheus at \`/metrics\` on ANVIL_METRICS_BIND_ADDR. [Monitoring](../operate/monitoring.md#prometheus-and-grafana) says how to collect them, and has alerts and a dashboard.

- A **counter** only grows, and begins at 0 when the node starts. Use \`rate()\` and \`increase()\`.
- A **gauge** is the value of this moment.
- A **histogram** counts values by their size. Use \`histogram_quantile()\` with its series \`_bucket\`. The average is \`_sum\` divided by \`_count\`.

Every node has its own values. \`anvil_groups_…\`, \`anvil_objects_below_full\`, \`anvil_members\`, \`anvil_moving_…\` and \`anvil_replication_…\` are about the whole region: take the maximum of all nodes.

There are also the usual metrics of a Node.js process: \`process_…\` for CPU time, memory and open files, and \`nodejs_…\` for the heap and garbage collection.

<!-- \`npm run generate:reference\` makes this page from src/main/node/metrics.ts and src/main/observability/thread-metrics.ts -->
`

/** A metric belongs to the first section whose pattern fits its name. */
const SECTIONS: readonly [title: string, names: RegExp][] = [
  ['Safety of your data', /^anvil_(groups|damaged|members|database)/],
  ['Requests', /^anvil_(s3|access_log|uploads|reads|degraded)/],
  ['Drives', /^anvil_drive_/],
  ['Background work', /^anvil_(background|moving|replication)_/],
  ['Connections between nodes', /^anvil_(peer|gossip)_/],
  ['The process', /^anvil_/],
]

export function metricsPage(): string {
  const registry = new Registry()
  createThreadMetrics('main', registry)
  // The sources are asked only when somebody reads the metrics.
  nodeMetrics({} as NodeMetricsSources, registry)
  const rows = new Map(
    SECTIONS.map(([title]) => [title, ['| metric | kind | labels | meaning |', '|---|---|---|---|']]),
  )
  // prom-client's types lack the names of the labels.
  for (const { name, type, labelNames, help } of registry.getMetricsAsArray() as (MetricObject & {
    labelNames: string[]
  })[]) {
    const [title] = SECTIONS.find(([, names]) => names.test(name)) ?? []
    if (title !== undefined) rows.get(title)!.push(`| ${name} | ${type} | ${labelNames.join(', ')} | ${help} |`)
  }
  return [HEAD, ...[...rows].map(([title, lines]) => `## ${title}\n\n${lines.join('\n')}\n`)].join('\n')
}
