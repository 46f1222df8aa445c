import io.lettuce.core.RedisClient;
import io.lettuce.core.dynamic.Commands;
import io.lettuce.core.dynamic.RedisCommandFactory;
import io.lettuce.core.dynamic.annotation.Command;
import java.util.Collections;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;

/** Tasks wait for a lock on one default Lettuce connection. The arguments are PORT and TASKS. */
class Main {
  public interface Locks extends Commands {
    @Command("ATOMIC.LOCK ?0 ?1 3600000 WAIT 3600000")
    Long lock(String name, String token);

    @Command("ATOMIC.UNLOCK")
    Long unlock(String token);
  }

  public static void main(String[] args) throws Exception {
    var threads = Executors.newCachedThreadPool();
    try (var client = RedisClient.create("redis://127.0.0.1:" + args[0])) {
      var connection = client.connect();
      var locks = new RedisCommandFactory(connection).getCommands(Locks.class);
      Callable<Long> task =
          () -> {
            String token = UUID.randomUUID().toString();
            Long fence = null;
            // The wait and the TTL outlast the test, so a holder continues only if the waits yield.
            while (fence == null) fence = locks.lock("report", token);
            System.out.println("holding " + fence);
            connection.sync().incr("unrelated");
            Thread.sleep(50);
            System.out.println("done " + fence);
            return locks.unlock(token);
          };
      var tasks = Collections.nCopies(Integer.parseInt(args[1]), task);
      for (var result : threads.invokeAll(tasks)) result.get();
    } finally {
      threads.shutdown();
    }
  }
}
