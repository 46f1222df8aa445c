package example;

import dev.atomicraft.atomic.v1.AddRequest;
import dev.atomicraft.atomic.v1.ExchangeRequest;
import dev.atomicraft.atomic.v1.GetRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicBoolean;

/** Uses {@link Counters} for test/languages/java-example.test.ts. */
public final class Driver {
  private static final Duration HOUR = Duration.ofHours(1);
  private static final int THREADS = 3;

  private Driver() {}

  /** Takes a scenario and its URLs. */
  public static void main(String[] args) throws Exception {
    for (var url : List.of(args).subList(1, args.length)) {
      try (var counters = new Counters(url)) {
        switch (args[0]) {
          case "charge" -> IO.println(counters.charge("urls", 1, 100, HOUR).getApplied());
          case "events" -> events(counters);
          case "locks" -> locks(counters);
          case "load" -> load(counters);
          default -> throw new AssertionError(args[0]);
        }
      } catch (IllegalArgumentException | Counters.Failure error) {
        IO.println(error.getMessage().replace('\n', ' '));
      }
    }
  }

  private static void events(Counters counters) throws Exception {
    var add = AddRequest.newBuilder().setName("a").setDelta(5).build();
    var other = add.toBuilder().setName("b").build();
    IO.println(counters.once("from JavaScript", HOUR, add));
    IO.println(counters.once("from Java", HOUR, add, other.toBuilder().setMax(4).build()));
    IO.println(counters.once("from Java", HOUR, add, other));
    IO.println(counters.once("from Java", HOUR, add, other));
    try {
      counters.once("from Java", HOUR, other);
    } catch (Counters.Failure failure) {
      IO.println(failure.reason);
    }
  }

  /** Lets a waiter give up after more than the TTL of the holder. */
  private static void locks(Counters counters) throws Exception {
    try (var threads = Executors.newVirtualThreadPerTaskExecutor();
        var lock = counters.lock("held", Duration.ofSeconds(4))) {
      var waiter = threads.submit(() -> counters.lock("held", HOUR));
      Thread.sleep(5_000);
      lock.check();
      IO.println("still waiting: " + waiter.cancel(true));
      // The release must work in this state too.
      Thread.currentThread().interrupt();
    } finally {
      IO.println("interrupted: " + Thread.interrupted());
    }
  }

  /** Works until its quota is used up, and prints what each thread has done. */
  private static void load(Counters counters) throws Exception {
    var isOver = new AtomicBoolean();
    var tasks = new ArrayList<Callable<String>>();
    for (int thread = 0; thread < THREADS; thread++) {
      tasks.add(() -> "admitted " + repeat(isOver, () -> charge(counters)));
      tasks.add(() -> "events " + repeat(isOver, () -> deliverTwice(counters)));
      tasks.add(() -> "turns " + repeat(isOver, () -> incrementUnderLock(counters)));
    }
    try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
      for (var result : threads.invokeAll(tasks)) {
        IO.println(result.get());
      }
    }
  }

  private static long repeat(AtomicBoolean isOver, Callable<Boolean> step) throws Exception {
    long steps = 0;
    try {
      while (!isOver.get() && step.call()) {
        steps++;
      }
      return steps;
    } finally {
      isOver.set(true);
    }
  }

  private static boolean charge(Counters counters) throws Exception {
    return counters.charge("quota", 1, 1_000_000_000, HOUR).getApplied();
  }

  /** A call whose reply was lost must still report that it has counted the event. */
  private static boolean deliverTwice(Counters counters) throws Exception {
    var id = UUID.randomUUID().toString();
    var add = AddRequest.newBuilder().setName("events").build();
    var results = List.of(counters.once(id, HOUR, add), counters.once(id, HOUR, add));
    if (!results.equals(List.of(Counters.Event.COUNTED, Counters.Event.DUPLICATE))) {
      throw new AssertionError(results);
    }
    return true;
  }

  /** Two holders would lose an increment. */
  private static boolean incrementUnderLock(Counters counters) throws Exception {
    try (var lock = counters.lock("turn", Duration.ofSeconds(30))) {
      var get = GetRequest.newBuilder().setName("turns").build();
      long turns = counters.call(stub -> stub.get(get)).getValue();
      var id = UUID.randomUUID().toString();
      var set = ExchangeRequest.newBuilder().setName("turns").setValue(turns + 1).setRequestId(id);
      counters.call(stub -> stub.exchange(set.build()));
      lock.check();
      return true;
    }
  }
}
