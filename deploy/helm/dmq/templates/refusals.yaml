{{- /* Values that cannot work together, or that would have no effect. This file renders nothing. */}}
{{- $isOpen := include "dmq.isOpen" . }}
{{- $backup := .Values.backup | default dict }}
{{- if not (or $isOpen .Values.tlsSecret) }}
{{- fail "tlsSecret: name a Secret with tls.crt, tls.key and ca.crt. Without one, every pod that reaches DMQ may read and delete everything; to accept that, set insecure=true" }}
{{- end }}
{{- if lt (int .Values.voters) 1 }}
{{- fail (printf "voters is %v: a cluster needs at least one" .Values.voters) }}
{{- end }}
{{- if lt (int .Values.servers) (int .Values.voters) }}
{{- fail (printf "servers is %v and voters is %v: each voter needs a server" .Values.servers .Values.voters) }}
{{- end }}
{{- if and (or .Values.outside.annotations .Values.outside.labels) (not .Values.outside.address) }}
{{- fail "outside.annotations and outside.labels are for the Services that outside.address makes: set that too" }}
{{- end }}
{{- if and $isOpen .Values.outside.address (ne .Values.outside.type "ClusterIP") (not .Values.outside.insecure) }}
{{- fail "outside.address with insecure=true lets anybody who reaches its load balancer or node port read and delete everything. If only a private network reaches it, set outside.insecure=true" }}
{{- end }}
{{- with .Values.monitoring }}
{{- if and (or .annotations .labels) (not (or (include "dmq.hasPodMonitor" $) .alerts)) }}
{{- fail "monitoring.annotations and monitoring.labels are for what monitoring.podMonitor and monitoring.alerts make: set one of those too" }}
{{- end }}
{{- end }}
{{- if and .Values.secondListener (not .Values.tlsSecret) }}
{{- fail "secondListener has TLS: set tlsSecret too" }}
{{- end }}
{{- if and .Values.secondListener .Values.outside.address }}
{{- fail "secondListener and outside.address are both set, and a server can have only one of them. See \"From open to secure\" in docs/operating/containers.md" }}
{{- end }}
{{- if ne (empty $backup.schedule) (empty $backup.to) }}
{{- fail "a backup needs both backup.schedule, such as \"0 3 * * *\", and backup.to, such as s3://backups/prod" }}
{{- end }}
{{- if and $backup.schedule (not $isOpen) (not (and $backup.user $backup.envSecret)) }}
{{- fail "the backup of a secure cluster logs in: set backup.user, and backup.envSecret to a Secret with DMQ_SOURCE_PASSWORD" }}
{{- end }}
{{- if and $backup.schedule $backup.user (not (kindIs "bool" $backup.withUsers)) }}
{{- fail "a cluster that is restored without its users lets no client in. Set backup.withUsers=true, and give backup.user the role admin; or set it to false" }}
{{- end }}
{{- if and $backup.withUsers (not $backup.user) }}
{{- fail "backup.withUsers needs the login of an administrator: set backup.user too" }}
{{- end }}
{{- if and $backup.user (not .Values.tlsSecret) }}
{{- fail "backup.user logs in over TLS: set tlsSecret too" }}
{{- end }}
{{- if and $backup.user $isOpen (not .Values.secondListener) }}
{{- fail "backup.user has no port to log in at while insecure=true: set secondListener=true too" }}
{{- end }}
