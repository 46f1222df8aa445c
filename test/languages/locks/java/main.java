import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.provider.redis.spring.RedisLockProvider;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.web.util.UriComponentsBuilder;

/** An application for ShedLock. ../applications.ts describes the requests. */
class Main {
  static final String HOST = "127.0.0.1";
  static final Map<String, SimpleLock> HELD = new ConcurrentHashMap<>();

  public static void main(String[] args) throws Exception {
    var factory = new LettuceConnectionFactory(HOST, Integer.parseInt(args[0]));
    factory.afterPropertiesSet();
    var provider = new RedisLockProvider(factory);
    var server = HttpServer.create(new InetSocketAddress(HOST, Integer.parseInt(args[1])), 128);
    server.setExecutor(Executors.newCachedThreadPool());
    server.createContext(
        "/",
        exchange -> {
          var url = UriComponentsBuilder.fromUri(exchange.getRequestURI()).build();
          var query = url.getQueryParams();
          int status = 500;
          try {
            var ttl = Duration.ofSeconds(Integer.parseInt(query.getFirst("seconds")));
            status = act(provider, url.getPath(), query.getFirst("key"), ttl) ? 200 : 409;
          } catch (RuntimeException error) {
            error.printStackTrace();
          }
          exchange.sendResponseHeaders(status, -1);
          exchange.close();
        });
    server.start();
  }

  static boolean act(LockProvider provider, String action, String key, Duration ttl) {
    if (action.equals("/release")) {
      HELD.get(key).unlock();
      return true;
    }
    Optional<SimpleLock> lock =
        action.equals("/acquire")
            ? provider.lock(new LockConfiguration(Instant.now(), key, ttl, Duration.ZERO))
            : HELD.get(key).extend(ttl, Duration.ZERO);
    lock.ifPresent(held -> HELD.put(key, held));
    return lock.isPresent();
  }
}
