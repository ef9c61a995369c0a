# The network of the local cluster ignores NetworkPolicies. These functions translate those that the
# API server holds into firewall rules, with the current addresses of the pods.
# shellcheck shell=bash

TABLE=metafs-network-policy

# firewall: prints rules of nft for every policy of the cluster. A pod that a policy selects takes
# only connections that a rule allows. Existing connections, and those of its own node, always pass.
# Other clusters get no rules, because their tests may give pods new addresses meanwhile.
firewall() {
  kubectl get networkpolicies,pods,namespaces --all-namespaces -o json |
    jq -r --arg table "$TABLE" --arg namespace "$NAMESPACE" --arg cluster "$NAME" '
    def matches($labels):
      (.matchExpressions // []
        | if length > 0 then error("matchExpressions are not translated") else . end) as $_
      | (.matchLabels // {}) | to_entries | all(.value == $labels[.key]);
    .items as $items
    | [$items[] | select(.kind == "Pod" and .status.podIP != null)] as $pods
    | ([$items[] | select(.kind == "Namespace") | {(.metadata.name): .metadata.labels}] | add)
        as $namespaces
    | def sources($policy):
        if .ipBlock then .ipBlock.cidr
        else . as $peer | $pods[]
          | select(if $peer.namespaceSelector
              then . as $pod | $peer.namespaceSelector
                | matches($namespaces[$pod.metadata.namespace])
              else .metadata.namespace == $policy.metadata.namespace end)
          | select(. as $pod | $peer.podSelector // {} | matches($pod.metadata.labels // {}))
          | .status.podIP
        end;
    "table ip \($table) {", "chain forward {",
    "type filter hook forward priority filter; policy accept;",
    "ct state established,related accept",
    ($items[] | select(.kind == "NetworkPolicy" and .metadata.namespace == $namespace)
      | select(.metadata.labels["metafs.dev/cluster"] == $cluster)
      | . as $policy
      | $pods[] | select(.metadata.namespace == $namespace)
      | select(. as $pod | $policy.spec.podSelector | matches($pod.metadata.labels // {}))
      | .status.podIP as $to
      | ($policy.spec.ingress // [] | .[]
          | ([.ports[].port | tostring] | join(", ")) as $ports
          | if .from then ([.from[] | sources($policy)] | unique | select(length > 0)
                | "ip saddr { \(join(", ")) } ip daddr \($to) tcp dport { \($ports) } accept")
            else "ip daddr \($to) tcp dport { \($ports) } accept" end),
        "ip daddr \($to) drop"),
    "}", "}"'
}

enforce_policies() {
  firewall >"$RUN/network-policy.nft"
  cat "$RUN/network-policy.nft"
  nft -f "$RUN/network-policy.nft"
}

ignore_policies() { nft delete table ip "$TABLE"; }

# reached_ports POD ADDRESS PORTS: prints the ports that a pod with bash reaches.
reached_ports() {
  in_namespace exec "$1" -- bash -c "for port in $3; do
    timeout 3 bash -c '</dev/tcp/$2/'\$port && echo \$port & done; wait" 2>/dev/null | sort | xargs
}
