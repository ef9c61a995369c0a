#!/usr/bin/env bash
# Uses the file system shell of the unmodified Hadoop client on a tree of real files.
set -euo pipefail
# shellcheck source=SCRIPTDIR/../cluster/metafs.sh
source "$(dirname "$(readlink -f "$0")")/../cluster/metafs.sh"
# shellcheck source=SCRIPTDIR/../cluster/tree.sh
source "$LIB/tree.sh"

TOP=/shell-tour
# hdfs_with_trash ARGUMENT...: with the trash on, whatever the cluster's setting is.
hdfs_with_trash() { hdfs -D fs.trash.interval=60 "$@"; }

remove_leftovers() {
  hdfs -deleteSnapshot "$TOP" tour 2>/dev/null || true
  hdfs -rm -r -f -skipTrash "$TOP" /user/hdfs/.Trash
  in_client rm -rf /tmp/back /tmp/one
  hdfs -mkdir -p "$TOP"
}
put_tree() { hdfs -put -t 8 /tmp/tree "$TOP/"; }
# count_of DIRECTORY: prints directories, files and bytes, as `-count` does.
count_of() { hdfs -count "$1" | awk '{ print $1, $2, $3 }'; }
listed_recursively() { hdfs -ls -R "$TOP/tree" | wc -l; }
usage_of() { hdfs -du -s "$1" | awk '{ print $1 }'; }
get_and_compare() {
  hdfs -get -t 8 "$TOP/tree" /tmp/back
  in_client diff -r /tmp/tree /tmp/back
}
# The paths are read to the end: a pipe to head would make sort fail.
a_file() { (cd "$TREE" && find . -type f -size +1k | sort | sed -n '1s|^\./||p'); }
same_bytes() { cmp <(hdfs -cat "$TOP/tree/$1") "$TREE/$1"; }
# move FROM TO: and check the listing, where an earlier check has made "dir".
move() {
  hdfs -mv "$TOP/$1" "$TOP/$2"
  prints "$TOP/dir"$'\n'"$TOP/$2" hdfs -ls -C "$TOP"
}
move_and_return() {
  move tree moved-tree
  move moved-tree tree
}
set_permissions() {
  hdfs -chmod 1750 "$TOP/dir"
  hdfs -chown alice:analysts "$TOP/dir"
  prints '1750 alice analysts' hdfs -stat '%a %u %g' "$TOP/dir"
}
set_and_remove_xattr() {
  hdfs -setfattr -n user.origin -v tour "$TOP/dir"
  mentions 'user.origin="tour"' hdfs -getfattr -d "$TOP/dir"
  hdfs -setfattr -x user.origin "$TOP/dir"
  lacks user.origin hdfs -getfattr -d "$TOP/dir"
}
set_and_remove_acl() {
  local acl
  hdfs -setfacl -m user:bob:r-x,default:group:auditors:r-x "$TOP/dir"
  acl=$(hdfs -getfacl "$TOP/dir")
  contains "$acl" user:bob:r-x
  contains "$acl" default:group:auditors:r-x
  hdfs -setfacl -b "$TOP/dir"
  lacks user:bob hdfs -getfacl "$TOP/dir"
}
touch_and_test() {
  hdfs -touchz "$TOP/empty"
  hdfs -test -z "$TOP/empty"
  hdfs -test -f "$TOP/empty"
  hdfs -test -d "$TOP/dir"
}
is_absent() { fails_with 'No such file or directory' hdfs -ls "$1"; }
remove_to_trash() {
  hdfs_with_trash -rm "$TOP/empty"
  is_absent "$TOP/empty"
  hdfs -test -e "/user/hdfs/.Trash/Current$TOP/empty"
}
expunge() {
  hdfs_with_trash -expunge -immediate
  is_absent "/user/hdfs/.Trash/Current$TOP/empty"
}
remove_for_good() {
  hdfs -rm -r -skipTrash "$TOP/tree"
  is_absent "$TOP/tree"
  prints "3 1 $(stat -c %s "$TREE/$(a_file)")" count_of "$TOP"
}
read_from_snapshot() {
  in_client hadoop dfsadmin -fs "hdfs://$NAME" -allowSnapshot "$TOP" </dev/null
  hdfs -createSnapshot "$TOP" tour
  hdfs -rm -skipTrash "$TOP/dir/copy"
  cmp <(hdfs -cat "$TOP/.snapshot/tour/dir/copy") "$TREE/$(a_file)"
  hdfs -deleteSnapshot "$TOP" tour
}
put_too_large_file() {
  in_client sh -c 'head -c 2000000 /dev/zero >/tmp/one'
  fails_with limit hdfs -put /tmp/one "$TOP/too-large"
}

must "a tree of real files exists" make_tree
must "the Hadoop client starts" start_client
must "the client has the tree" send_tree
must "the directory of this test is empty" remove_leftovers
file=$(a_file)
directories=$(tree_count d) files=$(tree_count f) bytes=$(tree_bytes)
log "the tree has $files files, $directories directories and $bytes bytes"
check "-put uploads the tree with 8 threads" put_tree
check "-count equals the counts of find" prints "$directories $files $bytes" count_of "$TOP/tree"
check "-ls lists a directory" mentions "$TOP/tree" hdfs -ls "$TOP"
check "-ls -R lists everything" prints "$((directories + files - 1))" listed_recursively
check "-du -s prints the size" prints "$bytes" usage_of "$TOP/tree"
check "-stat prints size and type" \
  prints "$(stat -c '%s regular file' "$TREE/$file")" hdfs -stat '%b %F' "$TOP/tree/$file"
check "-cat returns the same bytes" same_bytes "$file"
check "-get returns the same tree" get_and_compare
check "-mkdir -p makes parents" hdfs -mkdir -p "$TOP/dir/below"
check "-mv renames the tree and back" move_and_return
check "-cp copies a file" hdfs -cp "$TOP/tree/$file" "$TOP/dir/copy"
check "-chmod with the sticky bit and -chown take effect" set_permissions
check "another user has no access" \
  fails_with 'Permission denied' hdfs_as mallory -ls "$TOP/dir"
check "-setfattr sets and removes an attribute" set_and_remove_xattr
check "-setfacl sets and removes an ACL" set_and_remove_acl
check "-touchz and -test agree" touch_and_test
check "-rm moves a file to the trash" remove_to_trash
check "-expunge empties the trash" expunge
check "-rm -r -skipTrash removes the tree" remove_for_good
check "a file above the size limit is rejected with the limit" put_too_large_file
check "a snapshot keeps a deleted file" read_from_snapshot
hdfs -rm -r -f -skipTrash "$TOP" >/dev/null 2>&1 || true
