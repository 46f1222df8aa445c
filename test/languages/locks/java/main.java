import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.time.Instant;
import java.util.ConcurrentModificationException;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.provider.redis.spring.RedisLockProvider;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.integration.redis.util.RedisLockRegistry;
import org.springframework.web.util.UriComponentsBuilder;

/** An application for each Java library. ../applications.ts describes the requests. */
class Main {
  static final String HOST = "127.0.0.1";

  interface Locks {
    boolean act(String action, String key, Duration ttl) throws Exception;
  }

  public static void main(String[] args) throws Exception {
    var factory = new LettuceConnectionFactory(HOST, Integer.parseInt(args[1]));
    factory.afterPropertiesSet();
    Locks locks = args[0].equals("shedlock") ? shedLock(factory) : springIntegration(factory);
    var server = HttpServer.create(new InetSocketAddress(HOST, Integer.parseInt(args[2])), 128);
    server.setExecutor(Executors.newCachedThreadPool());
    server.createContext(
        "/",
        exchange -> {
          var url = UriComponentsBuilder.fromUri(exchange.getRequestURI()).build();
          var query = url.getQueryParams();
          int status = 500;
          try {
            var ttl = Duration.ofSeconds(Integer.parseInt(query.getFirst("seconds")));
            status = locks.act(url.getPath(), query.getFirst("key"), ttl) ? 200 : 409;
          } catch (Exception error) {
            error.printStackTrace();
          }
          exchange.sendResponseHeaders(status, -1);
          exchange.close();
        });
    server.start();
  }

  static Locks shedLock(LettuceConnectionFactory factory) {
    var provider = new RedisLockProvider(factory);
    var held = new ConcurrentHashMap<String, SimpleLock>();
    return (action, key, ttl) -> {
      if (action.equals("/release")) {
        held.get(key).unlock();
        return true;
      }
      Optional<SimpleLock> lock =
          action.equals("/acquire")
              ? provider.lock(new LockConfiguration(Instant.now(), key, ttl, Duration.ZERO))
              : held.get(key).extend(ttl, Duration.ZERO);
      lock.ifPresent(acquired -> held.put(key, acquired));
      return lock.isPresent();
    };
  }

  /** A lock belongs to a thread and is reentrant, so each attempt gets a thread of its own. */
  static Locks springIntegration(LettuceConnectionFactory factory) {
    var registry = new RedisLockRegistry(factory, "locks");
    var holders = new ConcurrentHashMap<String, ExecutorService>();
    return (action, key, ttl) -> {
      var lock = registry.obtain(key);
      if (action.equals("/release")) return unlock(holders.remove(key), lock::unlock);
      if (action.equals("/extend")) {
        registry.renewLock(key, ttl);
        return true;
      }
      var thread = Executors.newSingleThreadExecutor();
      boolean isAcquired = thread.submit(() -> lock.tryLock(Duration.ZERO, ttl)).get();
      if (isAcquired) holders.put(key, thread);
      else thread.shutdown();
      return isAcquired;
    };
  }

  static boolean unlock(ExecutorService holder, Runnable unlock) throws Exception {
    try {
      holder.submit(unlock).get();
      return true;
    } catch (ExecutionException error) {
      if (error.getCause() instanceof ConcurrentModificationException) return false;
      throw error;
    } finally {
      holder.shutdown();
    }
  }
}
