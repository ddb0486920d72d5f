{{- define "dmq.labels" -}}
app.kubernetes.io/name: dmq
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* The name of a pod, and a dot, go before this. */}}
{{- define "dmq.domain" -}}
{{ .Release.Name }}-servers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Only the voters are named. So the pods stay as they are when a server is added. */}}
{{- define "dmq.voters" -}}
{{- $names := list }}
{{- range until (int .Values.voters) }}
{{- $names = append $names (printf "%s-%d.%s" $.Release.Name . (include "dmq.domain" $)) }}
{{- end }}
{{- join "," $names }}
{{- end }}
