#!/bin/sh
# Builds the client, the program that test/clients runs, and the example of the README; tests what the cases there cannot. Needs the network only
# for what Maven does not have yet.
set -e
cd "$(dirname "$0")"
# They run for a few seconds: a better compiler would cost more than it saves.
quick='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'
MAVEN_OPTS="$quick" mvn -B -q -Dmaven.compiler.failOnWarning=true compile dependency:build-classpath -Dmdep.outputFile=target/classpath
libraries=$(cat target/classpath)
sed -n '/^```java$/,/^```$/{/^```/!p}' README.md >target/Example.java
javac -J-XX:TieredStopAtLevel=1 -Xlint:all -Werror -d target/test -cp "target/classes:$libraries" test/*.java target/Example.java
# shellcheck disable=SC2086 # several options
java $quick -cp "target/test:target/classes:$libraries" ClientTest
echo "$quick -cp \"clients/java/target/test:clients/java/target/classes:$libraries\" ConformanceDriver" >target/driver.args
