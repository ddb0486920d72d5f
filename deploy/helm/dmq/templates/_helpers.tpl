{{/* helm upgrade --reuse-values has no value that an earlier chart lacked. So templates repeat the defaults of newer values. */}}

{{/* Empty: the cluster is secure. */}}
{{- define "dmq.isOpen" -}}
{{ if eq (toString .Values.insecure) "true" }}true{{ end }}
{{- end }}

{{/* Empty: there is no PodMonitor. --set-string makes "false" a text, which would count as true. */}}
{{- define "dmq.hasPodMonitor" -}}
{{ if and .Values.monitoring.podMonitor (ne (toString .Values.monitoring.podMonitor) "false") }}true{{ end }}
{{- end }}

{{- define "dmq.labels" -}}
app.kubernetes.io/name: dmq
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* Labels and annotations. It takes the root, and values with the user's own. Selectors need ours, so those win. */}}
{{- define "dmq.metadata" -}}
{{- $own := index . 1 | default dict -}}
labels: {{ merge (include "dmq.labels" (first .) | fromYaml) (include "dmq.texts" $own.labels | fromJson) | toJson }}
{{- with $own.annotations }}
annotations: {{ include "dmq.texts" . }}
{{- end }}
{{- end }}

{{/*
A value as text, and a list with commas. Helm reads each number of a values file as a float, which toString and quote
print as 1.073741824e+09.
*/}}
{{- define "dmq.text" -}}
{{- if kindIs "string" . }}
{{- . }}
{{- else if kindIs "slice" . }}
{{- range $i, $item := . }}{{ if $i }},{{ end }}{{ include "dmq.text" $item }}{{ end }}
{{- else }}
{{- if and (kindIs "float64" .) (or (ge . 9007199254740992.0) (le . -9007199254740992.0)) }}
{{- fail (printf "a number near %v has more digits than Helm keeps: put it in quotes" .) }}
{{- end }}
{{- toJson . }}
{{- end }}
{{- end }}

{{/* A map as JSON, for where Kubernetes takes only text. An entry that is null is left out. */}}
{{- define "dmq.texts" -}}
{{- $texts := dict }}
{{- range $name, $value := . }}
{{- if not (kindIs "invalid" $value) }}
{{- $_ := set $texts $name (include "dmq.text" $value) }}
{{- end }}
{{- end }}
{{- toJson $texts }}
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

{{/* It takes the root, and a port. */}}
{{- define "dmq.votersAt" -}}
{{ include "dmq.voters" (first .) | replace "," (printf ":%d," (last .)) }}:{{ last . }}
{{- end }}

{{/* The flag would hide the same option in env, so it has those names too. */}}
{{- define "dmq.allowedHosts" -}}
{{- $env := include "dmq.texts" .Values.env | fromJson }}
{{- $services := list }}
{{- range list .Release.Name (printf "%s-console" .Release.Name) }}
{{- $inNamespace := printf "%s.%s" . $.Release.Namespace }}
{{- $services = concat $services (list . $inNamespace (printf "%s.svc" $inNamespace) (printf "%s.svc.%s" $inNamespace $.Values.clusterDomain)) }}
{{- end }}
{{- append $services ($env.DMQ_SERVER_ALLOWED_HOSTS | default $env.SERVER_ALLOWED_HOSTS) | compact | join "," }}
{{- end }}

{{/* Prometheus asks pods by their addresses. All have the same certificate, so any of its names will do. */}}
{{- define "dmq.scraping" -}}
{{- if .Values.tlsSecret -}}
scheme: https
tlsConfig:
  serverName: {{ .Release.Name }}-0.{{ include "dmq.domain" . }}
  ca: { secret: { name: {{ .Values.tlsSecret | quote }}, key: ca.crt } }
{{- else -}}
scheme: http
{{- end }}
{{- if or .Values.monitoring.loginSecret (not (include "dmq.isOpen" .)) }}
{{- $name := required "monitoring.loginSecret: name a Secret with the username and password of a viewer" .Values.monitoring.loginSecret }}
basicAuth:
  username: { name: {{ $name | quote }}, key: username }
  password: { name: {{ $name | quote }}, key: password }
{{- end }}
{{- end }}

{{/* The storage nodes of a server, each with the ending of its ports' names, and what it adds to their numbers. */}}
{{- define "dmq.storageNodes" -}}
{{- $count := int (ternary .Values.storageNodes 1 (hasKey .Values "storageNodes")) }}
{{- if or (lt $count 1) (gt $count 64) }}
{{- fail (printf "storageNodes is %v: a number from 1 to 64 is expected" .Values.storageNodes) }}
{{- end }}
{{- range until $count }}
- { suffix: {{ ternary "" (printf "-%d" (add1 .)) (eq . 0) | quote }}, shift: {{ mul 10 . }} }
{{- end }}
{{- end }}
