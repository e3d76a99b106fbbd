#!/bin/sh
# The development tasks of the Java SDK. Each works on its own, and needs the network only for artifacts that Maven has
# not cached.
#
#   sh tasks.sh build    builds the client and the conformance driver
#   sh tasks.sh test     runs the unit tests
#   sh tasks.sh nodes    runs test/RealNodeTests.java, with the addresses of nodes as further arguments
#   sh tasks.sh lint     compiles the client, its tests and the README's example with warnings as errors
#   sh tasks.sh run FILE runs a program, given by its absolute path, with this SDK
set -eu
cd "$(dirname "$0")"
unset NORIKV_CERTS_DIR NORIKV_TOKEN NORIKV_TOKEN_FILE
# These JVMs run for seconds, so the optimizing JIT would cost more than it saves.
quick='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'
# gRPC loads Netty's native libraries.
options="$quick --enable-native-access=ALL-UNNAMED"

# Whether target/$1 is newer than all inputs of the client, and its libraries are still in Maven's cache.
is_current() {
  [ -f "target/$1" ] && [ -f "$(cut -d: -f1 target/classpath)" ] &&
    [ -z "$(find tasks.sh pom.xml src ../../packages/norikv-protocol/proto -newer "target/$1")" ]
}

# Compiles the client. The arguments go to Maven.
compile_client() {
  # Maven reports no warnings for classes that are up to date.
  rm -rf target/classes target/compiled target/linted
  mkdir -p target
  touch target/started
  MAVEN_OPTS="$quick" mvn -B -q "$@" compile dependency:build-classpath -Dmdep.outputFile=target/classpath
  mv target/started target/compiled
}

# Compiles against the client, into target/$1. The other arguments go to javac.
compile_into() {
  folder="target/$1"
  shift
  rm -rf "$folder"
  javac -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC -d "$folder" -cp "target/classes:$(cat target/classpath)" "$@"
}

build() {
  is_current compiled || compile_client
  # A test may be running the driver.
  if [ -f target/driver.args ] && [ -z "$(find target/compiled test -newer target/driver.args)" ]; then return; fi
  compile_into driver test/ConformanceDriver.java test/CoordinationRequests.java test/ViewSteps.java \
    test/KeyFormatRequests.java
  classes="clients/java/target/driver:clients/java/target/classes:$(cat target/classpath)"
  echo "$options -cp \"$classes\" ConformanceDriver" >target/driver.args
}

# Runs the class $1 with the other arguments.
run_tests() {
  is_current compiled || compile_client
  compile_into "test-$1" test/*.java
  printf '127.0.0.1 localhost headless_service.test\n127.0.0.2 headless_service.test\n' >"target/test-$1/hosts"
  # shellcheck disable=SC2086 # several options
  java $options -Djdk.net.hosts.file="target/test-$1/hosts" \
    -cp "target/test-$1:target/classes:$(cat target/classpath)" "$@"
}

run_program() {
  is_current compiled || compile_client >&2
  # shellcheck disable=SC2086 # several options
  java $options -cp "target/classes:$(cat target/classpath)" "$1"
}

lint() {
  if ! is_current linted; then
    compile_client -Dmaven.compiler.failOnWarning=true
    cp -p target/compiled target/linted
  fi
  # shellcheck disable=SC2016 # the backticks are Markdown
  sed -n '/^```java$/,/^```$/{/^```/!p;}' README.md >target/Example.java
  compile_into lint -Xlint:all -Werror test/*.java target/Example.java
}

case "${1:-}" in
  build) build ;;
  test) run_tests io.github.norikv.AllTests ;;
  nodes) shift && run_tests io.github.norikv.RealNodeTests "$@" ;;
  lint) lint ;;
  run) run_program "$2" ;;
  *) echo 'Usage: sh tasks.sh build|test|nodes|lint|run' >&2 && exit 2 ;;
esac
