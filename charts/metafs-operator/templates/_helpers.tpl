{{- define "metafs-operator.name" -}}
{{- if contains "metafs-operator" .Release.Name -}}
{{- .Release.Name | trunc 52 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-metafs-operator" (.Release.Name | trunc 36 | trimSuffix "-") -}}
{{- end -}}
{{- end -}}

{{- define "metafs-operator.serviceAccount" -}}
{{- default (include "metafs-operator.name" .) .Values.serviceAccount.name -}}
{{- end -}}

{{- define "metafs-operator.selector" -}}
app.kubernetes.io/name: metafs-operator
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "metafs-operator.labels" -}}
{{ include "metafs-operator.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{- define "metafs-operator.scrapesDataNodes" -}}
{{- $monitor := .Values.podMonitor | default dict -}}
{{- if and $monitor.enabled (dig "dataNodes" true $monitor) }}true{{ end -}}
{{- end -}}

{{/*
Takes an expression that only the leader has, and a time. The result names no pod, and keeps its
last value for that time. So a failover neither ends an alert nor restarts its wait.
*/}}
{{- define "metafs-operator.ofLeader" -}}
{{- $value := printf "max without (pod, instance) (%s)" (first .) -}}
{{ $value }} or last_over_time(({{ $value }})[{{ last . }}:30s])
{{- end }}
