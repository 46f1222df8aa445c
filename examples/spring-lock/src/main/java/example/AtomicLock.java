package example;

import io.lettuce.core.RedisCommandExecutionException;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.locks.LockSupport;
import org.springframework.dao.DataAccessException;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.data.redis.core.script.RedisScript;

/**
 * A held lock, which renews itself until it is closed; see docs/guides/locks.md.
 *
 * <p>It sends scripts, because Spring cannot read the replies of commands that it does not know. In
 * a script, WAIT returns at once and keeps the token's place, so no waiter occupies a connection.
 */
public final class AtomicLock implements AutoCloseable {
  private static final RedisScript<Long> LOCK =
      RedisScript.of(
          "return redis.call('ATOMIC.LOCK', KEYS[1], ARGV[1], ARGV[2], 'WAIT', 1)", Long.class);
  private static final RedisScript<Long> EXTEND =
      RedisScript.of("return redis.call('ATOMIC.EXTEND', ARGV[1], ARGV[2])", Long.class);
  private static final RedisScript<Long> UNLOCK =
      RedisScript.of("return redis.call('ATOMIC.UNLOCK', ARGV[1])", Long.class);

  /** It must be well below the 500 ms for which a token keeps its place. */
  private static final long RETRY_MS = 50;

  /** PID@HOST */
  private static final String OWNER = ManagementFactory.getRuntimeMXBean().getName();

  private final StringRedisTemplate redis;
  private final String name;
  private final Duration ttl;
  // All attempts have one token, which keeps its place and finds a grant whose reply was lost.
  private final String token = OWNER + ":" + UUID.randomUUID();
  private final long fence;
  // When the last successful command was sent. The TTL cannot have started earlier.
  private volatile long renewedAt;
  private volatile boolean hasEnded;

  /** Waits for the lock. Interrupt the thread to give up. */
  public AtomicLock(StringRedisTemplate redis, String name, Duration ttl)
      throws InterruptedException {
    this.redis = redis;
    this.name = name;
    this.ttl = ttl;
    try {
      fence = acquire();
    } catch (InterruptedException | RuntimeException error) {
      close();
      throw error;
    }
    var renewer = new Thread(this::renew);
    renewer.setDaemon(true);
    renewer.start();
  }

  public long fence() {
    return fence;
  }

  /** Call it before each step of the work. It throws before the lock can expire. */
  public void check() {
    if (hasEnded || usedShare() > 0.9) throw new IllegalStateException("the lock was lost");
  }

  @Override
  public void close() {
    hasEnded = true;
    send(UNLOCK); // This also leaves the queue. If it fails, the lock expires.
  }

  private long acquire() throws InterruptedException {
    while (true) {
      renewedAt = System.nanoTime();
      Long granted = send(LOCK);
      // A grant that has taken long to arrive may have expired. Asking again renews it.
      if (granted != null && usedShare() < 1.0 / 3) return granted;
      Thread.sleep(RETRY_MS);
    }
  }

  private void renew() {
    for (; !hasEnded; LockSupport.parkNanos(RETRY_MS * 1_000_000)) {
      if (usedShare() < 1.0 / 3) continue;
      long sentAt = System.nanoTime();
      Long reply = send(EXTEND);
      if (reply == null) continue;
      if (reply == 1) renewedAt = sentAt;
      else hasEnded = true;
    }
  }

  private double usedShare() {
    return (double) (System.nanoTime() - renewedAt) / ttl.toNanos();
  }

  /** Returns null for nil, and during an outage. */
  private Long send(RedisScript<Long> script) {
    try {
      return redis.execute(script, List.of(name), token, String.valueOf(ttl.toMillis()));
    } catch (DataAccessException error) {
      if (error.getMostSpecificCause() instanceof RedisCommandExecutionException reply
          && !reply.getMessage().matches("ERR (not applied|outcome unknown).*")) throw error;
      return null;
    }
  }
}
