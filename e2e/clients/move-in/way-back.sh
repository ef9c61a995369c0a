# The steps of docs/start/move-out.md. Sourced by the campaign.
# shellcheck shell=bash

cancel_way_back() {
  on nn1 manual 'move-out write'
  has_move_out '.phase == "Stopped"'
  namenode_exits nn1
  manual 'move-out cancel'
  clients_continue
  fails_with "not of the present stop" metactl move-out hand-over nn1/name
  namenode_exits nn1
}

losses_need_confirmation() {
  fails_with /versions write_unconfirmed
  has_move_out '.phase == "Preparing"'
  ask writer continue
}

is_healthy() {
  on nn1 hdfs fsck / -openforwrite | tee fsck.log
  grep 'is HEALTHY' fsck.log
  equal "$(grep -cE '^ (Missing|Corrupt) block(s| groups):\s+0$' fsck.log)" 4
}

standby_takes_over() {
  await_checkpoint nn1 "$(newest_image nn1)"
  configure_all
  # A ZKFC whose configuration lists the servers would ask their ZKFCs too.
  restart_zkfc nn2 standby
  on nn1 hdfs haadmin -failover nn1 nn2
  clients_continue
}
