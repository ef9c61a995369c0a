# A tree of small files, copied from this machine's system directories. Also in the client's pod.
# Sourced after client.sh.
# shellcheck shell=bash

TREE_FILES=500
if [[ -n ${METAFS_FULL:-} ]]; then TREE_FILES=2500; fi
TREE=$CACHE/tree-$TREE_FILES
# KiB. The default limit for inline contents is 64 KiB.
TREE_LARGEST=60

# tree_candidates: prints paths of small files. HDFS allows no colon in a name. Some of these
# directories may not exist, and dpkg may be at work in them.
tree_candidates() {
  find /usr/share/doc /usr/include /usr/share/perl /usr/lib/python3 /usr/share/zoneinfo \
    -type f -size "-${TREE_LARGEST}k" ! -name '*:*' ! -path '*.dpkg-*' -print0 2>/dev/null |
    sort -z || true
}

make_tree() {
  local new=$TREE.new
  [[ -d $TREE ]] && return 0
  rm -rf "$new"
  mkdir -p "$new"
  # Through a file, since a pipe to head would make the writer fail.
  tree_candidates >"$new.all"
  head -z -n "$TREE_FILES" "$new.all" | sed -z 's|^/||' >"$new.names"
  tar -C / --null -T "$new.names" -cf - | tar -C "$new" -xf -
  rm -f "$new.all" "$new.names"
  at_least "$(find "$new" -type f | wc -l)" $((TREE_FILES * 4 / 5))
  mv "$new" "$TREE"
}

# tree_count f|d: prints the number of files, or of directories with the top one.
tree_count() { find "$TREE" -type "$1" | wc -l; }
tree_bytes() { find "$TREE" -type f -printf '%s\n' | awk '{ n += $1 } END { print n }'; }

# send_tree: copies it to /tmp/tree in the client's pod.
send_tree() {
  in_client rm -rf /tmp/tree
  tar -C "$TREE" -cf - . | in_client sh -c 'mkdir /tmp/tree && tar -C /tmp/tree -xf -'
}
