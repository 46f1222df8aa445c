import io.lettuce.core.RedisClient;
import io.lettuce.core.ScriptOutputType;
import java.util.Arrays;
import java.util.List;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.data.redis.core.script.RedisScript;
import redis.clients.jedis.Jedis;

/** Sends the commands of ../expected-replies.ts. The arguments are the client and the port. */
class Main {
  static final String HOST = "127.0.0.1";
  static final String RESERVE =
      "return redis.call('ATOMIC.RESERVE', ARGV[1], 60000, 'RELEASE', KEYS[1], ARGV[2], ARGV[3])";
  static final String THROTTLE = "return redis.call('CL.THROTTLE', KEYS[1], unpack(ARGV))";
  static final String LOCK = "return redis.call('ATOMIC.LOCK', KEYS[1], unpack(ARGV))";
  static final String UNLOCK = "return redis.call('ATOMIC.UNLOCK', ARGV[1])";

  public static void main(String[] args) {
    int port = Integer.parseInt(args[1]);
    System.out.println(
        switch (args[0]) {
          case "Spring" -> spring(port);
          case "Lettuce" -> lettuce(port);
          case "Jedis" -> jedis(port);
          default -> throw new IllegalArgumentException(args[0]);
        });
  }

  static List<Object> spring(int port) {
    var factory = new LettuceConnectionFactory(HOST, port);
    factory.afterPropertiesSet();
    try {
      var redis = new StringRedisTemplate(factory);
      redis.opsForValue().increment("budget", 90);
      return Arrays.asList(
          redis.execute(RedisScript.of(RESERVE, List.class), List.of("budget"), "job", "50", "100"),
          redis.execute(RedisScript.of(THROTTLE, List.class), List.of("rate"), "9", "100", "3600"),
          redis.execute(RedisScript.of(LOCK, Long.class), List.of("report"), "ada", "60000"),
          redis.execute(RedisScript.of(LOCK, Long.class), List.of("report"), "bob", "60000"),
          redis.execute(RedisScript.of(UNLOCK, Long.class), List.of(), "ada"));
    } finally {
      factory.destroy();
    }
  }

  static List<Object> lettuce(int port) {
    try (var client = RedisClient.create("redis://" + HOST + ":" + port)) {
      var redis = client.connect().sync();
      redis.incrby("budget", 90);
      return Arrays.asList(
          redis.eval(RESERVE, ScriptOutputType.MULTI, new String[] {"budget"}, "job", "50", "100"),
          redis.eval(THROTTLE, ScriptOutputType.MULTI, new String[] {"rate"}, "9", "100", "3600"),
          redis.eval(LOCK, ScriptOutputType.INTEGER, new String[] {"report"}, "ada", "60000"),
          redis.eval(LOCK, ScriptOutputType.INTEGER, new String[] {"report"}, "bob", "60000"),
          redis.eval(UNLOCK, ScriptOutputType.INTEGER, new String[] {}, "ada"));
    }
  }

  static List<Object> jedis(int port) {
    try (var redis = new Jedis(HOST, port, 5_000)) {
      redis.incrBy("budget", 90);
      return Arrays.asList(
          redis.sendCommand(
              "ATOMIC.RESERVE"::getBytes, "job", "60000", "RELEASE", "budget", "50", "100"),
          redis.sendCommand("CL.THROTTLE"::getBytes, "rate", "9", "100", "3600"),
          redis.sendCommand("ATOMIC.LOCK"::getBytes, "report", "ada", "60000"),
          redis.sendCommand("ATOMIC.LOCK"::getBytes, "report", "bob", "60000"),
          redis.sendCommand("ATOMIC.UNLOCK"::getBytes, "ada"));
    }
  }
}
