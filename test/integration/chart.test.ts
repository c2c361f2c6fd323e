/** The Helm chart: what Helm and the API of Kubernetes say of it. test/hosts/scenarios/kubernetes.ts runs its pods. */
import assert from 'node:assert/strict'
import fs from 'node:fs'
import path from 'node:path'
import { describe, test } from 'node:test'
import { loadConfig } from '../../src/main/config/load.ts'
import { platformFacts } from '../../src/main/config/platform.ts'
import { generateSecrets } from '../../src/main/secrets/generated.ts'
import { blocksOf } from '../support/console/pages.ts'
import { chart, helm, lacksHelm, lacksSchemas, refused, render, statefulSet, WITH_IMAGE } from '../support/chart.ts'

const missing = lacksHelm()
const examples = fs.readdirSync(path.join(chart, 'examples')).map((name) => path.join(chart, 'examples', name))
const named = (objects: ReturnType<typeof render>, kind: string) =>
  objects.filter((one) => one.kind === kind).map(({ metadata: { name } }) => name)

/** The values that name a place for backups, by CloudNativePG's name of the method. */
const BACKUPS = {
  plugin: 'postgres.objectStore=backups',
  barmanObjectStore: 'postgres.backup.barmanObjectStore.destinationPath=s3://backups',
  volumeSnapshot: 'postgres.backup.volumeSnapshot.className=disks',
}
const specOf = (kind: string, values: string): Record<string, unknown> | undefined =>
  render('--set', values).find((one) => one.kind === kind)?.spec as Record<string, unknown> | undefined

describe('the Helm chart', { skip: missing === null ? false : `this machine lacks ${missing}` }, () => {
  test('Helm finds nothing to criticize, with any of the examples', () => {
    for (const values of [[], ...examples.map((file) => ['--values', file])])
      assert.match(helm('lint', '--strict', chart, ...WITH_IMAGE, ...values), /0 chart\(s\) failed/)
  })

  const unknown = lacksSchemas()
  test(
    'the API of Kubernetes accepts every object',
    { skip: unknown === null ? false : `this machine lacks ${unknown}` },
    () => {
      for (const values of [[], ...examples.map((file) => ['--values', file])])
        assert.deepEqual(refused(render(...values)), [])
      const ofPostgres = Object.values(BACKUPS).flatMap((value) =>
        render('--set', value, '--show-only', 'templates/postgres.yaml'),
      )
      assert.deepEqual(refused(ofPostgres), [])
      const [first] = render()
      assert.equal(refused([{ ...first!, spec: { wrong: true } }]).length, 1)
    },
  )

  test('only a standby with all commits is promoted', () => {
    assert.match(JSON.stringify(specOf('Cluster', 'postgres.instances=3')), /"failoverQuorum":true/)
    assert.doesNotMatch(JSON.stringify(specOf('Cluster', 'postgres.instances=1')), /synchronous/)
  })

  test('backups are scheduled if the values name a place for them', () => {
    for (const [method, value] of Object.entries(BACKUPS))
      assert.partialDeepStrictEqual(specOf('ScheduledBackup', value), { method, cluster: { name: 'anvil-postgres' } })
    assert.deepEqual(specOf('Cluster', BACKUPS.plugin)!['plugins'], [
      { name: 'barman-cloud.cloudnative-pg.io', isWALArchiver: true, parameters: { barmanObjectName: 'backups' } },
    ])
    for (const values of ['postgres.objectStore=', `${BACKUPS.plugin},postgres.backupSchedule=`])
      assert.equal(specOf('ScheduledBackup', values), undefined)
    assert.throws(() => render('--set', `${BACKUPS.plugin},${BACKUPS.barmanObjectStore}`), /not both/)
    // With five fields, CloudNativePG would make a backup each hour.
    assert.throws(() => render('--set', 'postgres.backupSchedule=0 2 * * *'), /schema/)
  })

  test('the image is a value, and there is no default that could be pulled', () => {
    assert.throws(() => helm('template', 'anvil', chart), /set image\.repository/)
    const [{ image }] = statefulSet(render('--set', 'image.repository=mine/store,image.tag=7a')).template.spec
      .containers
    assert.equal(image, 'mine/store:7a')
  })

  test('numbers are rendered with all their digits', () => {
    // Helm reads the numbers of JSON, and those of a file of values, as floats.
    const settings = {
      ANVIL_SCRUB_PERIOD_SECS: 2592000,
      ANVIL_MEMORY_LIMIT: 2 ** 40,
      OTEL_TRACES_SAMPLER_ARG: 0.00001,
      ANVIL_UNDELETE_SECS: 0,
      ENABLE_MDNS: true,
      ANVIL_ZONE: '1e6',
    }
    const large = [
      'replicas',
      'postgres.instances',
      'podDisruptionBudget.maxUnavailable',
      'podSecurityContext.fsGroup',
      'resources.limits.memory',
      'provision.quota',
    ]
    const values = [`settings=${JSON.stringify(settings)}`, ...large.map((name) => `${name}=1000660000`)].flatMap(
      (value) => ['--set-json', value],
    )
    const [{ env }] = statefulSet(render(...values)).template.spec.containers
    for (const [variable, value] of Object.entries(settings))
      assert.equal(env.find(({ name }) => name === variable)!.value, String(value))
    assert.doesNotMatch(helm('template', 'anvil', chart, ...WITH_IMAGE, ...values), /\de\+\d/)
  })

  test('a name that consists of digits stays a string', () => {
    const names = [
      'secret',
      'priorityClassName',
      'image.pullSecrets[0]',
      'drives.storageClass',
      'postgres.storageClass',
      'ingress.className',
      'ingress.tlsSecret',
    ]
    const objects = render('--set', 'ingress.enabled=true', '--set-string', names.map((name) => `${name}=2027`).join())
    assert.doesNotMatch(JSON.stringify(objects), /:2027/)
  })

  test('only nodes reach gRPC, unless the values name others', () => {
    type Rule = { ports: { port: string }[]; from: object[] }
    const sources = (...values: string[]) =>
      (render(...values).find(({ kind }) => kind === 'NetworkPolicy')!.spec as { ingress: Rule[] }).ingress
        .filter(({ ports }) => ports.some(({ port }) => port === 'grpc'))
        .map(({ from }) => Object.keys(from[0]!).join())
    assert.deepEqual(sources(), ['podSelector'])
    assert.deepEqual(sources('--set', 'networkPolicy.grpc[0].ipBlock.cidr=10.0.0.0/8'), ['ipBlock', 'podSelector'])
  })

  test('a Kubernetes that does not tell pods their zone is refused', () => {
    assert.throws(() => render('--kube-version', '1.34.9'), /requires kubeVersion: >=1\.35/)
  })

  test('a value that does not exist, or has a wrong form, is refused', () => {
    for (const wrong of [
      'replica=3',
      'drives.count=129',
      'drives.size=lots',
      'settings.REGION=null',
      'postgres.create=maybe',
    ]) {
      assert.throws(() => render('--set', wrong), /values don't meet the specifications of the schema/, wrong)
    }
  })

  test('docs/install/kubernetes.md names values and objects that the chart has', () => {
    const page = blocksOf('docs/install/kubernetes.md')
      .map(({ text }) => text)
      .join('')
    const options = [...page.matchAll(/^helm (?:install|upgrade) .*$/gm)].map(([command]) =>
      [...command.matchAll(/--set (\S+)/g)].flatMap(([, value]) => ['--set', value!]),
    )
    const objects = options.map((values) => render(...values))[0]!
    const known = objects.map(({ kind, metadata: { name } }) => `${kind.toLowerCase()}/${name}`)
    const volumes = statefulSet(objects).volumeClaimTemplates.map(({ metadata: { name } }) => `${name}-anvil-`)
    const mentioned = [...page.matchAll(/\b(?:statefulset|service)\/\S+|\b\S+-anvil-(?=\d\b)/g)].map(([name]) => name)
    assert.deepEqual(
      mentioned.filter((name) => ![...known, ...volumes].includes(name)),
      [],
    )
    for (const one of ['statefulset/anvil', 'service/anvil-console', 'state-anvil-'])
      assert.ok(mentioned.includes(one), `the page no longer mentions ${one}`)
  })

  test('each drive has a volume, and each setting can be replaced', () => {
    const set = statefulSet(
      render('--set', 'drives.count=3,settings.ANVIL_ZONE=rack-7,settings.BOOTSTRAP_ADDRS=/dns/other/udp/7443/quic-v1'),
    )
    const [{ env, volumeMounts }] = set.template.spec.containers
    const settings = Object.fromEntries(env.map(({ name, value }) => [name, value]))
    assert.equal(settings['ANVIL_DATA_DIRS'], '/drives/1,/drives/2,/drives/3')
    assert.deepEqual(
      volumeMounts.map(({ mountPath }) => mountPath),
      ['/state', '/tmp', '/drives/1', '/drives/2', '/drives/3'],
    )
    assert.deepEqual([settings['ANVIL_ZONE'], settings['BOOTSTRAP_ADDRS']], ['rack-7', '/dns/other/udp/7443/quic-v1'])
    assert.equal(new Set(env.map(({ name }) => name)).size, env.length)
    // Kubernetes replaces $(NAME) only with variables that stand before.
    assert.equal(env[0]!.name, 'POSTGRES_PASSWORD')
  })

  test('the alert for a node that does not answer knows the job that the Prometheus operator makes', () => {
    const rules = fs.readFileSync(path.join(chart, '../../monitoring/anvil.rules.yml'), 'utf8')
    const known = new RegExp(`^(?:${/up\{job=~"(.*?)"\}/.exec(rules)![1]})$`)
    // The job has the name of the service.
    for (const release of ['anvil', 'production', 'prod-anvil-eu'])
      assert.match(/^  name: (\S+-nodes)$/m.exec(helm('template', release, chart, ...WITH_IMAGE))![1]!, known)
  })

  test('a service of another type publishes S3 alone, because the console needs TLS', () => {
    const services = render('--set', 'service.type=LoadBalancer')
      .filter(({ kind }) => kind === 'Service')
      .map(({ spec }) => spec as { type?: string; ports: { name: string }[] })
    assert.deepEqual(
      services.filter(({ type }) => type === 'LoadBalancer').map(({ ports }) => ports.map(({ name }) => name)),
      [['s3']],
    )
  })

  test('Anvil accepts the settings that it gets', () => {
    const { jwtSecret, encryptionKey, clusterSecret } = generateSecrets()
    const url = 'postgres://anvil:password@db/anvil'
    const secret = {
      JWT_SECRET: jwtSecret,
      ANVIL_SECRET_ENCRYPTION_KEY: encryptionKey,
      ANVIL_CLUSTER_SECRET: clusterSecret,
      GLOBAL_DATABASE_URL: url,
      REGIONAL_DATABASE_URL: url,
    }
    for (const values of [[], ...examples.map((file) => ['--values', file])]) {
      const {
        enableServiceLinks = true,
        containers: [{ env }],
      } = statefulSet(render(...values)).template.spec
      // Kubernetes tells pods about services with variables that look like settings.
      const links = enableServiceLinks ? { ANVIL_SERVICE_HOST: '10.0.0.1', ANVIL_PORT: 'tcp://10.0.0.1:9000' } : {}
      const settings = Object.fromEntries(
        env
          .filter(({ valueFrom }) => valueFrom?.secretKeyRef === undefined)
          .map(({ name, value = 'zone' }) => [name, value.replace('$(POSTGRES_PASSWORD)', 'password')]),
      )
      const loaded = loadConfig({ ...links, ...secret, ...settings }, platformFacts(), generateSecrets())
      assert.deepEqual('config' in loaded ? loaded.warnings : loaded.mistakes, [])
    }
  })

  test('the databases are made, or yours are used', () => {
    assert.deepEqual(named(render(), 'Cluster'), ['anvil-postgres'])
    const own = render('--set', 'postgres.create=false')
    assert.deepEqual(named(own, 'Cluster'), [])
    // Without the URLs, each pod would begin a deployment on its embedded Postgres. A reference to a missing entry
    // keeps it from starting.
    const required = statefulSet(own).template.spec.containers[0].env.filter(
      ({ valueFrom }) => valueFrom?.secretKeyRef !== undefined,
    )
    assert.deepEqual(
      required.map(({ name, valueFrom }) => [name, valueFrom!.secretKeyRef]),
      ['GLOBAL_DATABASE_URL', 'REGIONAL_DATABASE_URL'].map((key) => [key, { name: 'anvil', key }]),
    )
  })
})
