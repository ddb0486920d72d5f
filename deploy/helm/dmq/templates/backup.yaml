{{- $backup := .Values.backup | default dict }}
{{- if $backup.schedule }}
{{- $port := ternary 9094 9092 (not (or (empty $backup.user) (empty (include "dmq.isOpen" .)))) }}
{{- $memory := $backup.memory | default "1Gi" | include "dmq.text" | quote }}
{{- with $backup.user }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $.Release.Name }}-backup
  labels: {{- include "dmq.labels" $ | nindent 4 }}
data:
  client.properties: |
    security.protocol=SASL_SSL
    sasl.mechanism=SCRAM-SHA-512
    sasl.username={{ . }}
    ssl.ca.location=/etc/backup/ca.crt
---
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name }}-backup
  labels: {{- include "dmq.labels" . | nindent 4 }}
spec:
  schedule: {{ $backup.schedule | quote }}
  concurrencyPolicy: Forbid
  suspend: {{ not (empty .Values.recoveryPods) }}
  jobTemplate:
    metadata:
      {{- include "dmq.helperMetadata" (list . "backup") | nindent 6 }}
    spec:
      backoffLimit: 2
      template:
        metadata:
          {{- include "dmq.helperMetadata" (list . "backup") | nindent 10 }}
        spec:
          {{- include "dmq.podSettings" . | nindent 10 }}
          {{- with $backup.serviceAccountName }}
          serviceAccountName: {{ . | quote }}
          {{- end }}
          restartPolicy: Never
          containers:
            - name: copy
              {{- include "dmq.containerSettings" . | nindent 14 }}
              args:
                - copy
                - --from=kafka://{{ include "dmq.votersAt" (list . $port) }}
                - {{ printf "--to=%s" $backup.to | quote }}
                {{- if $backup.user }}
                - --from-config=/etc/backup/client.properties
                {{- end }}
                {{- if $backup.withUsers }}
                - --users-from={{ include "dmq.votersAt" (list . 9091) }}
                {{- else if $backup.user }}
                - --without-users
                {{- end }}
                {{- range $backup.args }}
                - {{ include "dmq.text" . | quote }}
                {{- end }}
              terminationMessagePolicy: FallbackToLogsOnError
              {{- with $backup.envSecret }}
              envFrom:
                - secretRef: { name: {{ . | quote }} }
              {{- end }}
              env:
                - { name: TMPDIR, value: /tmp }
                {{- if $backup.withUsers }}
                - { name: DMQ_USER, value: {{ $backup.user | quote }} }
                - { name: DMQ_PASSWORD, value: $(DMQ_SOURCE_PASSWORD) }
                - { name: DMQ_CA_FILE, value: /etc/backup/ca.crt }
                {{- end }}
              resources:
                requests: { cpu: 100m, memory: {{ $memory }} }
                limits: { memory: {{ $memory }} }
              volumeMounts:
                - { name: tmp, mountPath: /tmp }
                {{- if $backup.user }}
                - { name: login, mountPath: /etc/backup, readOnly: true }
                {{- end }}
          volumes:
            - { name: tmp, emptyDir: {} }
            {{- if $backup.user }}
            - name: login
              projected:
                sources:
                  - configMap: { name: {{ .Release.Name }}-backup }
                  - secret: { name: {{ .Values.tlsSecret | quote }}, items: [{ key: ca.crt, path: ca.crt }] }
            {{- end }}
{{- end }}
