# The Hadoop client: jars from Maven Central and a Java runtime, kept by version.
# Sourced after images.sh.
# shellcheck shell=bash

HADOOP_DIR=$CACHE/hadoop-tools-$HADOOP_VERSION-java-$JAVA_VERSION
HADOOP_ARCHIVE=$IMAGES/hadoop-tools-$HADOOP_VERSION.tar
# The modules that the client loads, such as the login module that asks for the user's name.
JAVA_MODULES=java.se,jdk.unsupported,jdk.security.auth,jdk.naming.dns,jdk.zipfs
# Java's configuration names all these security providers. Java searches all jars for a missing
# one, which nearly doubles the start time.
JAVA_MODULES+=,java.smartcardio,jdk.security.jgss,jdk.crypto.cryptoki

java_home() {
  local program
  program=$(command -v jlink || command -v java || echo /usr)
  dirname "$(dirname "$(readlink -f "$program")")"
}

fetch_hadoop_jars() {
  local jars
  [[ -d $HADOOP_DIR/lib ]] && return 0
  jars=$("$E2E/clients/jars" hadoop)
  mkdir -p "$HADOOP_DIR"
  rm -rf "$HADOOP_DIR/lib.new"
  cp -rl "$jars" "$HADOOP_DIR/lib.new"
  rm "$HADOOP_DIR"/lib.new/*-tests.jar
  mv "$HADOOP_DIR/lib.new" "$HADOOP_DIR/lib"
}

make_java_runtime() {
  local list=$HADOOP_DIR/java/modules
  [[ -f $list && $(<"$list") == "$JAVA_MODULES" ]] && return 0
  rm -rf "$HADOOP_DIR/java.new"
  jlink --add-modules "$JAVA_MODULES" --strip-java-debug-attributes --no-man-pages \
    --no-header-files --output "$HADOOP_DIR/java.new"
  echo "$JAVA_MODULES" >"$HADOOP_DIR/java.new/modules"
  rm -rf "$HADOOP_DIR/java"
  mv "$HADOOP_DIR/java.new" "$HADOOP_DIR/java"
}

# client_digest: changes with the content of the image, except for the jars, which never change
# within a version.
client_digest() {
  (cd "$E2E/clients/hadoop-client" && sha256sum -- *)
  echo "$JAVA_MODULES"
}

build_hadoop_client_image() {
  local source=$E2E/clients/hadoop-client digest
  digest=$(client_digest)
  [[ -f $HADOOP_ARCHIVE && $digest == "$(cat "$HADOOP_ARCHIVE.digest" 2>/dev/null)" ]] && return 0
  "$source/list-classes" "$HADOOP_DIR/java/bin/java" "$HADOOP_DIR/lib" >"$HADOOP_DIR/classes.list"
  cp "$source/Dockerfile" "$source/hadoop" "$source/log4j.properties" "$HADOOP_DIR/"
  run_buildah bud --quiet --isolation chroot --pull-never "$(policy)" \
    --ignorefile /dev/null -t "$HADOOP_CLIENT_IMAGE" "$HADOOP_DIR"
  save_image "$HADOOP_CLIENT_IMAGE" "$HADOOP_ARCHIVE"
  echo "$digest" >"$HADOOP_ARCHIVE.digest"
  remove_dangling
}
