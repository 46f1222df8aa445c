import com.sun.net.httpserver.HttpServer;
import io.github.bucket4j.BucketConfiguration;
import io.github.bucket4j.distributed.ExpirationAfterWriteStrategy;
import io.github.bucket4j.redis.lettuce.Bucket4jLettuce;
import io.lettuce.core.RedisClient;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.function.BiPredicate;
import java.util.function.LongSupplier;
import org.redisson.Redisson;
import org.redisson.config.Config;
import org.springframework.cloud.gateway.filter.ratelimit.RedisRateLimiter;
import org.springframework.core.io.ClassPathResource;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.ReactiveStringRedisTemplate;
import org.springframework.data.redis.core.script.RedisScript;
import org.springframework.data.redis.support.atomic.RedisAtomicLong;
import org.springframework.web.util.UriComponentsBuilder;
import reactor.core.publisher.Flux;

/** An application for each Java library. ../applications.ts describes the requests. */
class Main {
  static final String HOST = "127.0.0.1";

  interface Limiter {
    boolean allow(String key, int limit, int seconds);
  }

  public static void main(String[] args) throws Exception {
    int redisPort = Integer.parseInt(args[1]);
    Limiter limiter =
        switch (args[0]) {
          case "gateway" -> gateway(redisPort);
          case "redisson" -> redisson(redisPort);
          case "bucket4j" -> bucket4j(redisPort);
          default -> springData(redisPort);
        };
    var server = HttpServer.create(new InetSocketAddress(HOST, Integer.parseInt(args[2])), 128);
    server.setExecutor(Executors.newCachedThreadPool());
    server.createContext(
        "/",
        exchange -> {
          var rule = UriComponentsBuilder.fromUri(exchange.getRequestURI()).build().getQueryParams();
          int status = 500;
          try {
            int limit = Integer.parseInt(rule.getFirst("limit"));
            int seconds = Integer.parseInt(rule.getFirst("seconds"));
            status = limiter.allow(rule.getFirst("key"), limit, seconds) ? 200 : 429;
          } catch (RuntimeException error) {
            error.printStackTrace();
          }
          exchange.sendResponseHeaders(status, -1);
          exchange.close();
        });
    server.start();
  }

  /** A token bucket that holds `limit` requests and regains one per window. */
  @SuppressWarnings({"rawtypes", "unchecked"})
  static Limiter gateway(int port) {
    var source = new ClassPathResource("META-INF/scripts/request_rate_limiter.lua");
    RedisScript script = RedisScript.of(source, List.class);
    // The limiter allows a request if its call fails, and does not log the error by default.
    var template =
        new ReactiveStringRedisTemplate(lettuce(port)) {
          @Override
          public <T> Flux<T> execute(RedisScript<T> code, List<String> keys, List<?> arguments) {
            return Flux.defer(() -> super.execute(code, keys, arguments))
                .doOnError(error -> System.err.println(error + ": " + error.getCause()));
          }
        };
    return (key, limit, seconds) -> {
      var limiter = new RedisRateLimiter(template, script, null);
      var bucket = new RedisRateLimiter.Config().setReplenishRate(1);
      bucket.setBurstCapacity(limit * seconds).setRequestedTokens(seconds);
      limiter.getConfig().put("route", bucket);
      return limiter.isAllowed("route", key).block().isAllowed();
    };
  }

  /** A token bucket that regains all its tokens after a window, when its key expires. */
  static Limiter bucket4j(int port) {
    var expiry = ExpirationAfterWriteStrategy.basedOnTimeForRefillingBucketUpToMax(Duration.ZERO);
    var client = RedisClient.create("redis://" + HOST + ":" + port);
    var buckets = Bucket4jLettuce.casBasedBuilder(client).expirationAfterWrite(expiry).build();
    return (key, limit, seconds) -> {
      var window = Duration.ofSeconds(seconds);
      var rule =
          BucketConfiguration.builder()
              .addLimit(bucket -> bucket.capacity(limit).refillIntervally(limit, window))
              .build();
      return buckets.getProxy(key.getBytes(), () -> rule).tryConsume(1);
    };
  }

  static Limiter redisson(int port) {
    var config = new Config();
    config.useSingleServer().setAddress("redis://" + HOST + ":" + port);
    var client = Redisson.create(config);
    return (key, limit, seconds) -> {
      var counter = client.getAtomicLong(key);
      boolean isAllowed = incrementBelow(limit, counter::get, counter::compareAndSet);
      counter.expire(Duration.ofSeconds(seconds));
      return isAllowed;
    };
  }

  static Limiter springData(int port) {
    var factory = lettuce(port);
    return (key, limit, seconds) -> {
      var counter = new RedisAtomicLong(key, factory);
      boolean isAllowed = incrementBelow(limit, counter::get, counter::compareAndSet);
      counter.expire(Duration.ofSeconds(seconds));
      return isAllowed;
    };
  }

  static boolean incrementBelow(int limit, LongSupplier get, BiPredicate<Long, Long> compareAndSet) {
    while (true) {
      long value = get.getAsLong();
      if (value >= limit) return false;
      if (compareAndSet.test(value, value + 1)) return true;
    }
  }

  static LettuceConnectionFactory lettuce(int port) {
    var factory = new LettuceConnectionFactory(HOST, port);
    factory.afterPropertiesSet();
    return factory;
  }
}
