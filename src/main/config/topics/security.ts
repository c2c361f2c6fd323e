/** Settings for TLS, sign-in providers, ACLs, signatures and the secrets of the deployment. */
import { resolve } from 'node:path'
import { OBJECT_OWNERSHIPS, type ObjectOwnership } from '../../../shared/s3/acl.ts'
import type { OidcClient } from '../../../shared/oidc-client.ts'
import type { GeneratedSecrets } from '../../secrets/generated.ts'
import type { PlatformFacts } from '../platform.ts'
import * as form from '../values.ts'
import type { Read } from '../values.ts'
import type { ReadSetting } from '../setting.ts'

/** Returns the paths of the certificate and its key, or null if the node serves without TLS. */
export function tlsFiles(setting: ReadSetting, facts: PlatformFacts): { certFile: string; keyFile: string } | null {
  const path = (text: string): string => resolve(facts.workingDir, text)
  const readableFile = (text: string): Read<string | null> =>
    facts.readable(path(text)) ? { value: path(text) } : { must: 'a PEM file that this process can read' }
  const certFile = setting('ANVIL_TLS_CERT_FILE', {
    group: 'Security',
    meaning: 'The certificate for S3, the console and gRPC, a PEM file. Anvil notices a new file without a restart.',
    shown: 'no TLS',
    read: readableFile,
    unset: null,
    together: 'ANVIL_TLS_KEY_FILE',
  })
  const keyFile = setting('ANVIL_TLS_KEY_FILE', {
    group: 'Security',
    meaning: 'The private key of the certificate, a PEM file.',
    shown: 'no TLS',
    read: readableFile,
    unset: null,
    together: 'ANVIL_TLS_CERT_FILE',
  })
  return certFile !== null && keyFile !== null ? { certFile, keyFile } : null
}

export function accessSettings(setting: ReadSetting, oidcClients: readonly OidcClient[]) {
  return {
    defaultObjectOwnership: setting<ObjectOwnership>('ANVIL_DEFAULT_OBJECT_OWNERSHIP', {
      group: 'Security',
      shared: true,
      meaning:
        'The ownership of new buckets. With `ObjectWriter` or `BucketOwnerPreferred`, ' +
        'they have ACLs ([access](../use/access.md)). Set it if your clients send ACLs.',
      shown: 'BucketOwnerEnforced',
      read: (text) => form.oneOf(text, OBJECT_OWNERSHIPS),
      unset: 'BucketOwnerEnforced',
    }),
    ignoreAcls: setting('ANVIL_IGNORE_ACLS', {
      group: 'Security',
      shared: true,
      meaning:
        'Where a bucket has no ACLs, ignore an ACL such as `public-read` on a new object or bucket, as MinIO does. ' +
        'The object stays private. With `false`, the request is refused.',
      shown: 'false',
      read: form.boolean,
      unset: false,
    }),
    corsOrigins: setting<string[]>('ANVIL_CORS_ORIGINS', {
      group: 'Security',
      shared: true,
      meaning:
        'The sites whose pages may use buckets that have no CORS rules, as in MinIO: `*`, or origins such as ' +
        '`https://app.example.org,https://*.example.net`. Requests still need their permissions.',
      shown: 'none',
      read: (text) => (text === 'none' ? { value: [] } : form.listOf(text, form.originPattern)),
      unset: [],
    }),
    dummyRoles: setting('ANVIL_DUMMY_ROLES', {
      group: 'Security',
      shared: true,
      meaning:
        "Answer AssumeRole with the caller's own permissions, as MinIO does, if RoleArn names no role of any " +
        "tenant's account. Without any RoleArn, that always holds.",
      shown: 'false',
      read: form.boolean,
      unset: false,
    }),
    listMilliseconds: setting('ANVIL_LIST_MILLISECONDS', {
      group: 'Security',
      shared: true,
      meaning:
        'Give milliseconds in the times of listings and copies, as MinIO does. With `false`, they are whole seconds, ' +
        'as on AWS. Tools that tell versions apart by their times need them, such as `rclone --s3-versions`.',
      shown: 'false',
      read: form.boolean,
      unset: false,
    }),
    optionalDigests: setting('ANVIL_OPTIONAL_DIGESTS', {
      group: 'Security',
      shared: true,
      meaning:
        'Accept an upload that gets a retention or a legal hold without Content-MD5 or a checksum, as MinIO does. ' +
        'Presigned URLs and forms usually have none. With `false`, it is refused, as on AWS.',
      shown: 'false',
      read: form.boolean,
      unset: false,
    }),
    signatureV2: setting('ANVIL_SIGNATURE_V2', {
      group: 'Security',
      shared: true,
      meaning:
        'Accept Signature Version 2 in the Authorization header, for old programs, and in URLs that last ' +
        'over a week. Version 2 does not sign the body, so use TLS.',
      shown: 'false',
      read: form.boolean,
      unset: false,
    }),
    plaintextTokens: setting('ANVIL_PLAINTEXT_TOKENS', {
      group: 'Security',
      shared: true,
      meaning:
        "Accept users' bearer tokens (gRPC, the hub of models) from other hosts without TLS. " +
        'Anybody who can read the traffic can then use the tokens.',
      shown: 'false',
      read: form.boolean,
      unset: false,
    }),
    oidcIssuers: [
      ...new Set([
        ...setting('ANVIL_OIDC_ISSUERS', {
          group: 'Security',
          shared: true,
          meaning:
            'OpenID Connect providers whose tokens tenants may accept for roles: their issuer URLs, ' +
            'separated by commas, such as `https://id.example.org/realms/main` ([iam](iam.md)). ' +
            'The same on every node.',
          shown: 'none',
          read: (text) => form.listOf(text, form.issuerUrl),
          unset: [],
        }),
        ...oidcClients.map(({ issuer }) => issuer),
      ]),
    ],
  }
}

export function secretSettings(setting: ReadSetting, generated: GeneratedSecrets) {
  return {
    jwtSecret: setting('JWT_SECRET', {
      group: 'Security',
      meaning:
        'Signs the tokens that gRPC hands out, and those of administrators. The same on every node of the deployment.',
      shown: 'generated',
      read: form.longSecret,
      unset: generated.jwtSecret,
      secret: true,
      verbatim: true,
      requiredWithServers: `a secret of at least ${form.MIN_SECRET_CHARACTERS} characters, the same on every node`,
    }),
    /**
     * The encryption keys, each with 32 bytes and an id. All of them decrypt. The first one that the deployment has
     * recorded encrypts (rule `encryption-keys`).
     */
    encryptionKeys: setting('ANVIL_SECRET_ENCRYPTION_KEY', {
      group: 'Security',
      meaning:
        'Encrypts the secrets of apps, the keys for other stores and the keys of encrypted objects: ' +
        '64 hex digits, the same on every node. While it is changed, the new key and then the old one, ' +
        'separated by a comma. Nodes write with the new key once all of them have it. `anvil admin secrets rewrap` ' +
        'then ends the need for the old one.',
      shown: 'generated',
      read: form.encryptionKeys,
      unset: [form.encryptionKey(generated.encryptionKey)],
      secret: true,
      requiredWithServers: '64 hex digits, the same on every node (openssl rand -hex 32)',
    }),
    clusterSecrets: setting('ANVIL_CLUSTER_SECRET', {
      group: 'Security',
      meaning:
        'Nodes prove with it that they belong to the cluster. The same on every node of a region; several, ' +
        'separated by commas, while it is changed.',
      shown: 'generated',
      read: form.clusterSecrets,
      unset: [generated.clusterSecret],
      secret: true,
      verbatim: true,
      requiredWithServers: `a secret of at least ${form.MIN_SECRET_CHARACTERS} characters, the same on every node`,
    }),
  }
}
