{{- if .Values.rackLabel }}
# Lets the first container of a server read the labels of its node. The server itself gets no token.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}-racks
  labels: {{- include "dmq.labels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Release.Namespace }}.{{ .Release.Name }}-racks
  labels: {{- include "dmq.labels" . | nindent 4 }}
rules:
  - { apiGroups: [""], resources: [nodes], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ .Release.Namespace }}.{{ .Release.Name }}-racks
  labels: {{- include "dmq.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ .Release.Namespace }}.{{ .Release.Name }}-racks
subjects:
  - { kind: ServiceAccount, name: {{ .Values.serviceAccountName | default (printf "%s-racks" .Release.Name) | quote }}, namespace: {{ .Release.Namespace | quote }} }
{{- end }}
