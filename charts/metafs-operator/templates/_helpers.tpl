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
Takes the chart, an expression that only the leader has, and a time. The result names no pod, and
keeps its last value for that time. So a failover neither ends an alert nor restarts its wait. That
needs the PodMonitor's label for the cluster. Without it, alerts have the labels of 0.1.0.
*/}}
{{- define "metafs-operator.ofLeader" -}}
{{- if ((first .).Values.podMonitor | default dict).enabled -}}
{{- $value := printf "max without (pod, instance) (%s)" (index . 1) -}}
{{ $value }} or last_over_time(({{ $value }})[{{ last . }}:30s])
{{- else -}}
{{ index . 1 }}
{{- end -}}
{{- end }}
