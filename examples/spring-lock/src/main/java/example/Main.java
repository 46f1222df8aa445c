package example;

import java.time.Duration;
import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.data.redis.connection.RedisConnection;
import org.springframework.data.redis.core.StringRedisTemplate;

/** Run it with {@code TASKS=8 WORK_MS=50 mvn -q spring-boot:run}. */
@SpringBootApplication
public class Main {
  public static void main(String[] args) throws Exception {
    var threads = Executors.newCachedThreadPool();
    try (var context = SpringApplication.run(Main.class, args)) {
      var redis = context.getBean(StringRedisTemplate.class);
      // A wrong URL would otherwise look like an outage, which the wait outlasts.
      redis.execute(RedisConnection::ping);
      Callable<Void> task = () -> writeReport(redis);
      var tasks = Collections.nCopies(setting("TASKS", 1), task);
      for (var result : threads.invokeAll(tasks)) result.get();
    } finally {
      threads.shutdown();
    }
  }

  static Void writeReport(StringRedisTemplate redis) throws InterruptedException {
    var ttl = Duration.ofMillis(setting("LOCK_TTL_MS", 30_000));
    try (var lock = new AtomicLock(redis, "report", ttl)) {
      System.out.println("holding " + lock.fence());
      for (int step = 0; step < setting("WORK_MS", 5_000) / 50; step++) {
        lock.check();
        Thread.sleep(50); // A step of the work. Send lock.fence() with each write.
      }
      System.out.println("done " + lock.fence());
    }
    return null;
  }

  static int setting(String name, int fallback) {
    String value = System.getenv(name);
    return value == null ? fallback : Integer.parseInt(value);
  }
}
