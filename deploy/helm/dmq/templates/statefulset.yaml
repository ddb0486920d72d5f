{{- $nodes := include "dmq.storageNodes" . | fromYamlArray }}
{{- /* A pod's new address reaches DNS a moment after its start, and an answer from before then is cached for the whole time. */}}
{{- $cached := int (ternary .Values.dnsCacheSeconds 30 (hasKey .Values "dnsCacheSeconds")) }}
{{- $untilFound := ternary (add $cached 5) 0 (gt $cached 0) }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "dmq.labels" . | nindent 4 }}
spec:
  replicas: {{ ternary .Values.servers 0 (empty .Values.recoveryPods) }}
  serviceName: {{ .Release.Name }}-servers
  # All voters must run before any of them is ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "dmq.labels" . | nindent 6 }}
  template:
    metadata:
      {{- include "dmq.metadata" (list . (dict "labels" .Values.podLabels "annotations" .Values.podAnnotations)) | nindent 6 }}
    spec:
      {{- include "dmq.podSettings" . | nindent 6 }}
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
        {{- range list "kubernetes.io/hostname" .Values.rackLabel | compact | uniq }}
        - maxSkew: 1
          topologyKey: {{ . | quote }}
          whenUnsatisfiable: DoNotSchedule
          # Otherwise a tainted node counts as empty, and no other node gets a second pod.
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {{- include "dmq.labels" $ | nindent 14 }}
        {{- end }}
      {{- if ne (toString .Values.onePerNode) "false" }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "dmq.labels" . | nindent 18 }}
      {{- end }}
      {{- if .Values.serviceAccountName }}
      serviceAccountName: {{ .Values.serviceAccountName | quote }}
      {{- else if .Values.rackLabel }}
      serviceAccountName: {{ .Release.Name }}-racks
      {{- end }}
      {{- if .Values.rackLabel }}
      initContainers:
        - name: rack
          {{- include "dmq.containerSettings" . | nindent 10 }}
          command: [node, --input-type=module, --eval, {{ .Files.Get "files/rack.mjs" | toJson }}]
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            - name: NODE_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - { name: RACK_LABEL, value: {{ .Values.rackLabel | quote }} }
            - { name: NODE_EXTRA_CA_CERTS, value: /etc/kubernetes/ca.crt }
          {{- include "dmq.serverResources" . | nindent 10 }}
          volumeMounts:
            - { name: kubernetes, mountPath: /etc/kubernetes, readOnly: true }
            - { name: data, mountPath: /var/lib/dmq }
      {{- end }}
      containers:
        - name: dmq
          {{- include "dmq.containerSettings" . | nindent 10 }}
          args:
            - server
            {{- if include "dmq.isOpen" . }}
            - --insecure
            {{- end }}
            - --name=$(POD_NAME).{{ include "dmq.domain" . }}
            - --voters={{ include "dmq.voters" . }}
            - {{ printf "--allowed-hosts=%s" (include "dmq.allowedHosts" .) | quote }}
            - --health-port=8080
            {{- if gt (len $nodes) 1 }}
            - --storage-nodes={{ len $nodes }}
            {{- end }}
            {{- if .Values.secondListener }}
            - --listeners=KAFKA://:9092,SASL_SSL://:9094
            {{- end }}
            {{- with (.Values.tier | default dict).bucket }}
            - {{ printf "--tier-bucket=%s" . | quote }}
            {{- end }}
            {{- with (.Values.tier | default dict).endpoint }}
            - {{ printf "--tier-endpoint=%s" . | quote }}
            {{- end }}
            {{- with .Values.outside.address }}
            - {{ printf "--advertise=%s" . | quote }}
            {{- if eq $.Values.outside.type "NodePort" }}
            - --advertise-step=1
            {{- end }}
            {{- end }}
          {{- with .Values.envSecret }}
          envFrom:
            - secretRef: { name: {{ . | quote }} }
          {{- end }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - { name: DMQ_DATA_DIR, value: /var/lib/dmq }
            {{- include "dmq.nodeEnv" . | nindent 12 }}
            {{- if .Values.rackLabel }}
            - { name: DMQ_CONFIG, value: /var/lib/dmq/rack.yaml }
            {{- end }}
            {{- /* Without DMQ_ before it, so that the same option in env or envSecret wins. */}}
            {{- $ours := dict "LEADER_BALANCE_DELAY_MS" (mul 1000 (max 10 $untilFound)) }}
            {{- range $name, $value := mergeOverwrite $ours (include "dmq.texts" .Values.env | fromJson) }}
            - { name: {{ $name | quote }}, value: {{ $value | quote }} }
            {{- end }}
          ports:
            - { name: health, containerPort: 8080 }
            - { name: metadata, containerPort: 9091 }
            {{- range $nodes }}
            - { name: kafka{{ .suffix }}, containerPort: {{ add 9092 .shift }} }
            - { name: outside{{ .suffix }}, containerPort: {{ add 9093 .shift }} }
            - { name: storage{{ .suffix }}, containerPort: {{ add 8081 .shift }} }
            {{- end }}
          # A node that was killed reads its journal first.
          startupProbe:
            httpGet: { path: /health/live, port: health }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 450
          livenessProbe:
            httpGet: { path: /health/live, port: health }
            timeoutSeconds: 10
            failureThreshold: 6
          # The next pod is stopped or evicted only when this one has caught up, votes if it should, and is found by its name.
          readinessProbe:
            httpGet: { path: /health/in-sync, port: health }
            initialDelaySeconds: {{ $untilFound }}
            periodSeconds: 2
            timeoutSeconds: 5
          {{- include "dmq.serverResources" . | nindent 10 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/dmq }
            {{- include "dmq.nodeMounts" . | nindent 12 }}
      volumes:
        {{- include "dmq.nodeVolumes" (list . false) | nindent 8 }}
        {{- if .Values.rackLabel }}
        - name: kubernetes
          projected:
            sources:
              - serviceAccountToken: { path: token, expirationSeconds: 600 }
              - configMap: { name: kube-root-ca.crt }
        {{- end }}
  volumeClaimTemplates:
    {{- /* Kubernetes adds apiVersion, kind and volumeMode if they are missing, and Argo CD takes that for a change. */}}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        volumeMode: Filesystem
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests: { storage: {{ include "dmq.text" .Values.storage.size | quote }} }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "dmq.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "dmq.labels" . | nindent 6 }}
