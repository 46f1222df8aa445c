#!/bin/sh
# In Spring Data Redis 4.2.0 on Lettuce, RedisConnection.execute throws on the integer reply of a command
# that Spring does not know, after the server has executed it. A renamed INCR stands for such a command.
# Expected: execute returns 1, as it does for INCR.
# Output seen: UnsupportedOperationException, counter 1
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
micromamba create --yes --quiet "--prefix=$folder/valkey" --override-channels --channel=conda-forge valkey-server=9.1.0 >/dev/null
cat >pom.xml <<'XML'
<project>
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>org.springframework.boot</groupId>
    <artifactId>spring-boot-starter-parent</artifactId>
    <version>4.2.0</version>
  </parent>
  <artifactId>probe</artifactId>
  <dependencies>
    <dependency>
      <groupId>org.springframework.boot</groupId>
      <artifactId>spring-boot-starter-data-redis</artifactId>
    </dependency>
  </dependencies>
</project>
XML
cat >Probe.java <<'JAVA'
import org.springframework.dao.DataAccessException;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;

class Probe {
  public static void main(String[] args) {
    var factory = new LettuceConnectionFactory("127.0.0.1", 16397);
    factory.afterPropertiesSet();
    var connection = factory.getConnection();
    Object reply;
    try {
      reply = connection.execute("MY.INCR", "k".getBytes());
    } catch (DataAccessException error) {
      reply = error.getMostSpecificCause().getClass().getSimpleName();
    }
    var counter = new String(connection.stringCommands().get("k".getBytes()));
    System.out.println("seen: " + reply + ", counter " + counter);
    System.exit(0);
  }
}
JAVA
valkey/bin/valkey-server --port 16397 --save '' --rename-command INCR MY.INCR >/dev/null &
server=$!
trap 'kill "$server"; rm -rf "$folder"' EXIT
mvn --batch-mode --quiet dependency:build-classpath -Dmdep.outputFile=class-path >&2
seen=$(java --class-path "$(cat class-path)" Probe.java | sed -n 's/^seen: //p')
echo "$seen"
test "$seen" = 'UnsupportedOperationException, counter 1'
