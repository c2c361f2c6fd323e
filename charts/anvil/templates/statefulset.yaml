{{- $name := include "anvil.name" . }}
{{- $drives := list }}
{{- range $number := untilStep 1 (int (add1 .Values.drives.count)) 1 }}
{{- $drives = append $drives (printf "/drives/%d" $number) }}
{{- end }}
{{- $settings := dict
  "ANVIL_DATA_DIRS" (join "," $drives)
  "ANVIL_METRICS_BIND_ADDR" "0.0.0.0:9090"
  "BOOTSTRAP_ADDRS" (printf "/dns/%s-nodes/udp/7443/quic-v1" $name)
  "ENABLE_MDNS" "false"
}}
{{- if .Values.postgres.create }}
{{- $_ := set $settings "GLOBAL_DATABASE_URL" (include "anvil.databaseUrl" (dict "root" . "database" "anvil_global")) }}
{{- $_ := set $settings "REGIONAL_DATABASE_URL" (include "anvil.databaseUrl" (dict "root" . "database" "anvil_regional")) }}
{{- end }}
{{- $annotations := deepCopy (.Values.podAnnotations | default dict) }}
{{- if .Values.provision }}
{{- if hasKey .Values.settings "ANVIL_PROVISION_FILE" }}
{{- fail "set either provision or settings.ANVIL_PROVISION_FILE" }}
{{- end }}
{{- $_ := set $settings "ANVIL_PROVISION_FILE" "/provision/provision.yaml" }}
{{- /* Nodes read the file when they start. With this annotation, a changed file restarts the pods. */}}
{{- $_ := set $annotations "checksum/provision" (include "anvil.provisionFile" . | sha256sum) }}
{{- end }}
{{- /* With one or two pods, `may-stop` never says yes. */}}
{{- $repairWait := ge (int64 .Values.replicas) 3 | ternary (int64 .Values.podDisruptionBudget.waitForRepairSeconds) 0 }}
{{- $scheme := hasKey .Values.settings "ANVIL_TLS_CERT_FILE" | ternary "HTTPS" "HTTP" }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "anvil.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas | int64 }}
  serviceName: {{ $name }}-nodes
  # All pods start at the same time. Upgrades still restart one pod after the other.
  podManagementPolicy: Parallel
  # The pause between two restarts. In this time, the restarted pod gets the data that was written without it.
  minReadySeconds: 30
  selector:
    matchLabels: {{- include "anvil.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "anvil.labels" . | nindent 8 }}
      {{- with $annotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      # Otherwise Kubernetes sets variables such as ANVIL_PORT, which Anvil takes for misspelt settings.
      enableServiceLinks: false
      # Longer than the wait for a repair and the drain of running requests.
      terminationGracePeriodSeconds: {{ add 60 $repairWait }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . | quote }}
        {{- end }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if .Values.onePodPerHost }}
      # The constraints below only spread pods evenly. With more pods than hosts, two would share one.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "anvil.selector" . | nindent 18 }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "anvil.selector" . | nindent 14 }}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "anvil.selector" . | nindent 14 }}
      securityContext:
        runAsNonRoot: true
        # Otherwise the owner of every file is checked at each start.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
        {{- with .Values.podSecurityContext }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      containers:
        - name: anvil
          image: {{ required "set image.repository to the name of your image (docs/install/kubernetes.md)" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          # All pods have the same arguments. The first pod creates the deployment, or upgrades the databases to the new version.
          args: [--init-cluster]
          envFrom:
            - secretRef: { name: {{ .Values.secret | quote }} }
          env:
            {{- if .Values.postgres.create }}
            - name: POSTGRES_PASSWORD
              valueFrom: { secretKeyRef: { name: {{ $name }}-postgres-app, key: password } }
            {{- else }}
            # If the Secret lacks one of these URLs, no pod starts. Otherwise each pod would create a deployment of its own, on its embedded Postgres.
            {{- range list "GLOBAL_DATABASE_URL" "REGIONAL_DATABASE_URL" }}
            - name: {{ . }}
              valueFrom: { secretKeyRef: { name: {{ $.Values.secret | quote }}, key: {{ . }} } }
            {{- end }}
            {{- end }}
            {{- if not (hasKey .Values.settings "ANVIL_ZONE") }}
            # Kubernetes gives pods the zone of their host as a label.
            - name: ANVIL_ZONE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            {{- end }}
            {{- range $variable, $value := merge (deepCopy .Values.settings) $settings }}
            - name: {{ $variable }}
              value: {{ include "anvil.settingText" $value | quote }}
            {{- end }}
          ports:
            - { name: s3, containerPort: 9000 }
            - { name: console, containerPort: 9001 }
            - { name: grpc, containerPort: 50051 }
            - { name: metrics, containerPort: 9090 }
            - { name: nodes, containerPort: 7443, protocol: UDP }
          # A start waits for the databases, and may upgrade them. A restart would begin the upgrade again, so a start may take a day.
          startupProbe:
            httpGet: { path: /-/healthz, port: s3, scheme: {{ $scheme }} }
            periodSeconds: 2
            failureThreshold: 43200
          livenessProbe:
            httpGet: { path: /-/healthz, port: s3, scheme: {{ $scheme }} }
            timeoutSeconds: 5
            failureThreshold: 6
            # A node that hangs does not wait for a repair.
            terminationGracePeriodSeconds: 60
          readinessProbe:
            httpGet: { path: /-/readyz, port: s3, scheme: {{ $scheme }} }
            periodSeconds: 5
            timeoutSeconds: 5
          lifecycle:
            # The five seconds wait until the services no longer send requests to this pod.
            {{- if $repairWait }}
            # Before that, the node goes on serving its shards until the cluster can spare it. The disruption budget counts
            # the pod as gone meanwhile, so no other one is evicted. A node that is starting, or has no database, does not wait.
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - anvil cluster may-stop 2>&1 | grep -v 'cannot tell' | grep -q 'must not be stopped' && anvil cluster may-stop --wait {{ $repairWait }}s; sleep 5
            {{- else }}
            preStop: { sleep: { seconds: 5 } }
            {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: state, mountPath: /state }
            - { name: tmp, mountPath: /tmp }
            {{- range $drives }}
            - { name: drive-{{ base . }}, mountPath: {{ . }} }
            {{- end }}
            {{- if .Values.provision }}
            - { name: provision, mountPath: /provision, readOnly: true }
            {{- end }}
            {{- range $number, $secret := .Values.provisionSecrets }}
            - { name: secret-{{ $number }}, mountPath: /secrets/{{ $secret }}, readOnly: true }
            {{- end }}
      volumes:
        - name: tmp
          emptyDir: {}
        {{- if .Values.provision }}
        - name: provision
          configMap: { name: {{ $name }}-provision }
        {{- end }}
        {{- range $number, $secret := .Values.provisionSecrets }}
        - name: secret-{{ $number }}
          secret: { secretName: {{ $secret | quote }} }
        {{- end }}
  # `helm uninstall` keeps the volumes, and so deletes no data.
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  volumeClaimTemplates:
    - metadata: { name: state }
      spec: {{- include "anvil.volumeClaim" .Values.state | nindent 8 }}
    {{- range $drives }}
    - metadata: { name: drive-{{ base . }} }
      spec: {{- include "anvil.volumeClaim" $.Values.drives | nindent 8 }}
    {{- end }}
