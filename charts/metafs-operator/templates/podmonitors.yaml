{{- /* After an upgrade with --reuse-values, values that are new have no defaults. */}}
{{- if (.Values.podMonitor).enabled }}
{{- $targets := list
  (dict "component" "server" "label" "cluster" "port" "health" "path" "/metrics")
  (dict "component" "worker" "label" "workers" "port" "health" "path" "/metrics")
  (dict "component" "operator" "port" "http" "path" "/metrics") }}
{{- if include "metafs-operator.scrapesDataNodes" . }}
{{- $targets = append $targets (dict "component" "datanode" "label" "datanodes" "port" "web" "path" "/prom") }}
{{- end }}
{{- range $targets }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "metafs-operator.name" $ }}-{{ .component }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "metafs-operator.labels" $ | nindent 4 }}
    {{- with $.Values.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- if .label }}
  namespaceSelector:
    {{- with $.Values.watchNamespaces }}
    matchNames: {{ toJson . }}
    {{- else }}
    any: true
    {{- end }}
  selector:
    matchLabels:
      app.kubernetes.io/name: metafs
    matchExpressions:
      - key: metafs.dev/{{ .label }}
        operator: Exists
  {{- else }}
  selector:
    matchLabels:
      {{- include "metafs-operator.selector" $ | nindent 6 }}
  {{- end }}
  podMetricsEndpoints:
    - port: {{ .port }}
      path: {{ .path }}
      {{- with $.Values.podMonitor.interval }}
      interval: {{ . }}
      {{- end }}
      {{- if not .label }}
      # A metric about a cluster keeps the namespace of that cluster.
      honorLabels: true
      {{- end }}
      relabelings:
        - action: replace
          targetLabel: metafs_component
          replacement: {{ .component }}
        {{- with .label }}
        - action: replace
          sourceLabels: [__meta_kubernetes_pod_label_metafs_dev_{{ . }}]
          targetLabel: metafs_cluster
        {{- end }}
{{- end }}
{{- end }}
