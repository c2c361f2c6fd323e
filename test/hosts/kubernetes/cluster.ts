/**
 * A real Kubernetes on the test's hosts. One host runs the control plane and the name server. Each of the others runs
 * containerd and a kubelet, is a zone of its own, and has folders as local volumes. Nothing enforces network policies.
 */
import { randomUUID } from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import { kubernetesTools } from '../../support/chart.ts'
import { until } from '../../support/until.ts'
import { isInstalled, outcomeOf, run } from '../commands.ts'
import { type Host, hostA, joinHost } from '../network.ts'
import type { Stage } from '../steps.ts'
import { operatorFile, operatorObjects, saveImages } from './images.ts'

/** Like the network of the hosts, these are reserved for documentation (RFC 5737). */
const SERVICES = '192.0.2.0/24'
const API_SERVICE = '192.0.2.1'
const PODS = '198.51.100.0/24'
const podsOf = (index: number): string => `198.51.100.${index * 32}/27`
const VOLUMES_PER_HOST = 6
const PATIENCE_MS = 600_000
const LOG_TAIL_CHARS = 1000

export const lacksKubernetes = (): string | null =>
  fs.existsSync(operatorFile) && isInstalled('containerd') && fs.existsSync('/usr/lib/cni/ptp')
    ? null
    : 'the programs of Kubernetes (docs/internals/development.md)'

export class Kubernetes {
  readonly folder: string
  /** With this environment, kubectl and helm use the cluster. */
  readonly env: NodeJS.ProcessEnv
  readonly #stage: Stage
  readonly #hosts: Host[] = []

  constructor(stage: Stage) {
    this.#stage = stage
    this.folder = path.join(stage.folder, 'kubernetes')
    this.env = {
      PATH: `${kubernetesTools}/built:${kubernetesTools}/bin:${process.env['PATH']}`,
      HOME: this.folder,
      KUBECONFIG: path.join(this.folder, 'kubeconfig'),
    }
    fs.mkdirSync(this.folder)
    stage.after(() => this.#remove())
  }

  /** @param versions tags under which the hosts have Anvil's image */
  async start(workers: number, versions: readonly string[]): Promise<void> {
    await saveImages(path.join(this.folder, 'images.tar'), versions)
    for (let i = 0; i <= workers; i++) this.#hosts.push(await joinHost(this.#stage.owner, 2 + i))
    await this.#startControlPlane(this.#hosts[0]!)
    for (const host of this.#hosts) await this.#route(host)
    await this.#apply({
      apiVersion: 'storage.k8s.io/v1',
      kind: 'StorageClass',
      metadata: { name: 'local', annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
      provisioner: 'kubernetes.io/no-provisioner',
      volumeBindingMode: 'WaitForFirstConsumer',
    })
    for (const host of this.#hosts.slice(1)) await this.#startWorker(host)
    await this.until(
      'all hosts are ready',
      async () => (await this.kubectl('get', 'nodes')).match(/ Ready /g)?.length === workers,
    )
  }

  async installCloudNativePg(): Promise<void> {
    await this.kubectl('apply', '--server-side', '--filename', this.#write('operator.yaml', operatorObjects()))
    await this.until('the operator runs', () =>
      this.kubectl('-n', 'cnpg-system', 'rollout', 'status', 'deployment/cnpg-controller-manager', '--timeout=10s'),
    )
  }

  kubectl(...args: string[]): Promise<string> {
    return run('kubectl', args, { env: this.env })
  }

  /** Runs commands in a shell, until the first one fails. */
  async shell(script: string): Promise<string> {
    const { code, stdout, stderr } = await outcomeOf('bash', ['-euxo', 'pipefail', '-c', script], {
      cwd: this.folder,
      env: this.env,
      timeoutMs: PATIENCE_MS,
    })
    if (code !== 0) throw new Error(`exit code ${code}:\n${stderr}${stdout}${await this.#state()}`)
    return stdout
  }

  until<T>(what: string, condition: () => T | Promise<T>): Promise<NonNullable<T>> {
    return until(what, condition, { timeoutMs: PATIENCE_MS, everyMs: 2000, detail: () => this.#state() })
  }

  /**
   * One certificate serves as authority, for the API server and for the tokens of pods. All programs sign in as the
   * administrator.
   */
  async #startControlPlane(host: Host): Promise<void> {
    const token = randomUUID()
    await this.shell(
      `openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=kubernetes -addext subjectAltName=IP:${host.address},IP:${API_SERVICE}`,
    )
    this.#write('tokens.csv', `${token},admin,admin,system:masters\n`)
    this.#write('kubeconfig', {
      apiVersion: 'v1',
      kind: 'Config',
      'current-context': 'test',
      clusters: [
        {
          name: 'test',
          cluster: {
            server: `https://${host.address}:6443`,
            'certificate-authority': path.join(this.folder, 'cert.pem'),
          },
        },
      ],
      users: [{ name: 'admin', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
    })
    this.#launch(host, 'etcd', ['--data-dir=etcd'])
    this.#launch(host, 'kube-apiserver', [
      '--etcd-servers=http://127.0.0.1:2379',
      `--advertise-address=${host.address}`,
      `--service-cluster-ip-range=${SERVICES}`,
      '--kubelet-preferred-address-types=InternalIP',
      '--tls-cert-file=cert.pem',
      '--tls-private-key-file=key.pem',
      '--token-auth-file=tokens.csv',
      '--authorization-mode=RBAC',
      '--service-account-issuer=https://kubernetes.default.svc',
      '--service-account-key-file=key.pem',
      '--service-account-signing-key-file=key.pem',
    ])
    await this.until('the API server is ready', () => this.kubectl('get', '--raw=/readyz'))
    const common = ['--kubeconfig=kubeconfig', '--leader-elect=false', '--secure-port=0']
    this.#launch(host, 'kube-controller-manager', [
      ...common,
      '--root-ca-file=cert.pem',
      '--flex-volume-plugin-dir=plugins',
    ])
    this.#launch(host, 'kube-scheduler', common)
    this.#launch(host, 'coredns', [
      '-conf',
      this.#write('Corefile', '. {\n  kubernetes cluster.local {\n    kubeconfig kubeconfig test\n  }\n}\n'),
    ])
    // The test reaches services through this host.
    const { namespace } = hostA(this.#stage.owner)
    await namespace.ip('route', 'add', SERVICES, 'via', host.address)
    this.#stage.after(() => namespace.ip('route', 'del', SERVICES))
  }

  /** Lets the host reach services, and the pods of the other hosts. */
  async #route(host: Host): Promise<void> {
    await host.namespace.run('sysctl', [
      'net.ipv4.ip_forward=1',
      'net.ipv4.conf.all.send_redirects=0',
      'net.ipv4.conf.eth0.send_redirects=0',
    ])
    await host.namespace.ip('route', 'add', SERVICES, 'dev', 'eth0')
    for (const [i, other] of this.#hosts.entries())
      if (other !== host) await host.namespace.ip('route', 'add', podsOf(i), 'via', other.address)
    // The control plane has no kubelet that would make its object, and kube-proxy waits for that.
    if (host === this.#hosts[0]) {
      await this.#apply({
        apiVersion: 'v1',
        kind: 'Node',
        metadata: { name: nameOf(host) },
        spec: { unschedulable: true },
        status: { addresses: [{ type: 'InternalIP', address: host.address }] },
      })
    }
    this.#launch(host, 'kube-proxy', [
      '--kubeconfig=kubeconfig',
      `--hostname-override=${nameOf(host)}`,
      `--bind-address=${host.address}`,
      `--cluster-cidr=${PODS}`,
      '--conntrack-max-per-core=0',
    ])
  }

  async #startWorker(host: Host): Promise<void> {
    const name = nameOf(host)
    this.#write(`${name}/cni/pods.conflist`, {
      cniVersion: '1.0.0',
      name: 'pods',
      plugins: [
        {
          type: 'ptp',
          ipam: { type: 'host-local', subnet: podsOf(this.#hosts.indexOf(host)), routes: [{ dst: '0.0.0.0/0' }] },
        },
      ],
    })
    this.#write(`${name}/kubelet.json`, {
      apiVersion: 'kubelet.config.k8s.io/v1beta1',
      kind: 'KubeletConfiguration',
      authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
      authorization: { mode: 'AlwaysAllow' },
      clusterDNS: [this.#hosts[0]!.address],
      clusterDomain: 'cluster.local',
      resolvConf: '',
      volumePluginDir: '/var/lib/plugins',
      // The hosts share one machine. None of them may manage it, or mind how full its disk is.
      cgroupsPerQOS: false,
      enforceNodeAllocatable: [],
      failSwapOn: false,
      oomScoreAdj: 0,
      evictionHard: { 'nodefs.available': '0%' },
      imageGCHighThresholdPercent: 100,
    })
    const own = ['--mount', '--uts', '--pid', '--mount-proc', '--kill-child', `--wd=${name}`]
    this.#launch(host, 'unshare', [
      ...own,
      path.join(import.meta.dirname, 'host'),
      name,
      host.address,
      `zone-${host.label}`,
    ])
    await this.#apply(
      ...Array.from({ length: VOLUMES_PER_HOST }, (_, i) => ({
        apiVersion: 'v1',
        kind: 'PersistentVolume',
        metadata: { name: `${name}-${i}` },
        spec: {
          storageClassName: 'local',
          capacity: { storage: '1Ti' },
          accessModes: ['ReadWriteOnce'],
          local: { path: fs.mkdtempSync(path.join(this.folder, name, 'volume-')) },
          nodeAffinity: {
            required: {
              nodeSelectorTerms: [
                { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [name] }] },
              ],
            },
          },
        },
      })),
    )
  }

  async #apply(...items: object[]): Promise<void> {
    await this.kubectl(
      'create',
      '--validate=false',
      '--filename',
      this.#write('objects.json', { apiVersion: 'v1', kind: 'List', items }),
    )
  }

  #write(name: string, content: string | object): string {
    const file = path.join(this.folder, name)
    fs.mkdirSync(path.dirname(file), { recursive: true })
    fs.writeFileSync(file, typeof content === 'string' ? content : JSON.stringify(content), { mode: 0o600 })
    return file
  }

  /** The program ends with its host. */
  #launch(host: Host, program: string, args: readonly string[]): void {
    const log = fs.openSync(path.join(this.folder, `${nameOf(host)}-${program}.log`), 'a')
    host.namespace.spawn(program, args, { cwd: this.folder, env: this.env, stdio: ['ignore', log, log] })
    fs.closeSync(log)
  }

  /** What may explain a failure. */
  async #state(): Promise<string> {
    const { stdout, stderr } = await outcomeOf(
      'sh',
      [
        '-c',
        'kubectl get nodes,pods --all-namespaces --output=wide; kubectl events --all-namespaces --types=Warning | tail',
      ],
      { env: this.env },
    )
    const logs = fs.globSync(['*.log', '*/log/pods/*/anvil/*.log'], { cwd: this.folder })
    return [
      stdout + stderr,
      ...logs.map(
        (name) => `--- ${name}:\n${fs.readFileSync(path.join(this.folder, name), 'utf8').slice(-LOG_TAIL_CHARS)}`,
      ),
    ].join('\n')
  }

  async #remove(): Promise<void> {
    for (const { namespace } of this.#hosts) await namespace.remove()
    // Containers that were killed with their host leave their control groups behind.
    const ids = fs
      .globSync('*/lib/containerd/io.containerd.grpc.v1.cri/*/*', { cwd: this.folder })
      .map((folder) => path.basename(folder))
    await until('all pods have ended', () => {
      for (const id of ids) for (const folder of fs.globSync(`/sys/fs/cgroup/{,*/}k8s.io/${id}`)) fs.rmdirSync(folder)
      return true
    })
  }
}

const nameOf = ({ label }: Host): string => `host-${label}`
