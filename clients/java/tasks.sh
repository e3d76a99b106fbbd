#!/bin/sh
# The development tasks of the Java SDK. Each works on its own, and needs the network only for artifacts that Maven has
# not cached.
#
#   sh tasks.sh build    builds the client and the conformance driver
#   sh tasks.sh test     runs the unit tests, as `mvn test` does
#   sh tasks.sh nodes    runs test/RealNodeTests.java, with the client and HTTP addresses of nodes as arguments
#   sh tasks.sh lint     compiles the client, its tests and the README's example with warnings as errors
#   sh tasks.sh run FILE runs a program, given by its absolute path, with this SDK
set -eu
cd "$(dirname "$0")"
unset NORIKV_CERTS_DIR NORIKV_TOKEN NORIKV_TOKEN_FILE
# These JVMs run for seconds, so the optimizing JIT would cost more than it saves.
quick='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'
# gRPC loads Netty's native libraries.
options="$quick --enable-native-access=ALL-UNNAMED"

maven() {
  MAVEN_OPTS="$quick" mvn -B -q "$@"
}

# Whether target/$1 is newer than all inputs, and the client's libraries are still in Maven's cache.
is_current() {
  [ -f "target/$1" ] && [ -f "$(cut -d: -f1 target/classpath)" ] &&
    [ -z "$(find tasks.sh pom.xml src test ../../packages/norikv-protocol/proto -newer "target/$1")" ]
}

# Compiles the client, its tests and the conformance driver. The arguments go to Maven.
compile() {
  # Maven reports no warnings for classes that are up to date.
  rm -rf target/classes target/test-classes target/compiled target/linted
  mkdir -p target
  touch target/started
  maven "$@" test-compile dependency:build-classpath -DincludeScope=runtime -Dmdep.outputFile=target/classpath
  classes="clients/java/target/test-classes:clients/java/target/classes:$(cat target/classpath)"
  echo "$options -cp \"$classes\" ConformanceDriver" >target/driver.args
  mv target/started target/compiled
}

build() {
  is_current compiled || compile
}

# The arguments go to Maven. Unlike `mvn test`, this does not rewrite classes, which a conformance driver may be using.
run_tests() {
  build
  maven "$@" surefire:test
}

run_program() {
  build >&2
  # shellcheck disable=SC2086 # several options
  java $options -cp "target/classes:$(cat target/classpath)" "$1"
}

lint() {
  if ! is_current linted; then
    compile -Dmaven.compiler.failOnWarning=true
    cp -p target/compiled target/linted
  fi
  # shellcheck disable=SC2016 # the backticks are Markdown
  sed -n '/^```java$/,/^```$/{/^```/!p;}' README.md >target/Example.java
  javac -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC -Xlint:all -Werror -d target/lint \
    -cp "target/classes:$(cat target/classpath)" target/Example.java
}

case "${1:-}" in
  build) build ;;
  test) run_tests ;;
  nodes) run_tests -Dtest=RealNodeTests -Dnorikv.endpoints="$2" -Dnorikv.http="$3" ;;
  lint) lint ;;
  run) run_program "$2" ;;
  *) echo 'Usage: sh tasks.sh build|test|nodes|lint|run' >&2 && exit 2 ;;
esac
