# ServiceAccounts in the API server of METAFS_TEST_KUBECONFIG. Sourced after suite.sh.
# shellcheck shell=bash

SPACE=accounts-$SRANDOM
kube() { kubectl --kubeconfig "$METAFS_TEST_KUBECONFIG" --namespace "$SPACE" "$@"; }
api_server() { kube config view --raw --minify -o "jsonpath={.clusters[0].cluster.$1}"; }

cleanup() {
  kube delete --wait=false "clusterrolebinding/$SPACE" "namespace/$SPACE"
  clean_suite
}

make_accounts() {
  local account
  kube create namespace "$SPACE"
  for account in server admin job; do
    kube create serviceaccount "$account"
    kube create token "$account" --audience metafs >"$WORK/$account.jwt"
  done
  kube create token job --audience other >"$WORK/other.jwt"
  kube create token server >"$WORK/own.jwt"
  kube create clusterrolebinding "$SPACE" --clusterrole system:auth-delegator \
    --serviceaccount "$SPACE:server"
  api_server certificate-authority-data | base64 -d >"$WORK/api.pem"
}

# exchange ACCOUNT: writes the file ACCOUNT.token.
exchange() {
  "$PROGRAM_DIR/metactl" token --once --web "https://${HOSTS//,/:9871,https://}:9871" \
    --web-ca-file "$WORK/security/ca.pem" --nameservice test \
    --account-token-file "$WORK/$1.jwt" --file "$WORK/$1.token"
}

# accounts_config: prints the argument of --security-config.
accounts_config() {
  echo "serviceAccounts: {audience: metafs,
    apiServer: '$(api_server server)', caFile: '$WORK/api.pem', tokenFile: '$WORK/own.jwt',
    users: {$SPACE/admin: hdfs, $SPACE/job: alice}}"
}
