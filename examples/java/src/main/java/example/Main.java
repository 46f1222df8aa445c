package example;

import dev.atomicraft.atomic.v1.AddRequest;
import java.time.Duration;
import java.util.UUID;

/** Shows the calls of {@link Counters}. It takes a URL as its argument, or from ATOMIC_URL. */
public final class Main {
  private Main() {}

  /** Run it with {@code mvn -q compile exec:java}. */
  public static void main(String[] args) throws Exception {
    var url = System.getenv().getOrDefault("ATOMIC_URL", "127.0.0.1:8300");
    try (var counters = new Counters(args.length > 0 ? args[0] : url)) {
      // Any other write needs a new request ID, which all of its attempts share.
      var id = UUID.randomUUID().toString();
      var view = AddRequest.newBuilder().setName("page-views").setRequestId(id).build();
      IO.println("page views: " + counters.call(stub -> stub.add(view)).getValue());

      // At most two logins in ten minutes.
      for (int i = 0; i < 3; i++) {
        var login = counters.charge("logins/duke", 1, 2, Duration.ofMinutes(10));
        IO.println("login allowed: " + login.getApplied());
      }

      IO.println("credited: " + credit(counters, "evt_1041", "duke", 50));
      IO.println("credited again: " + credit(counters, "evt_1041", "duke", 50));

      try (var lock = counters.lock("report", Duration.ofSeconds(30))) {
        lock.check(); // Before each step of the work. Send lock.fence() with each write.
        IO.println("holding the lock");
      }
    }
  }

  /** Returns false for an event that was counted before. Acknowledge it in both cases. */
  private static boolean credit(Counters counters, String eventId, String customer, long amount)
      throws Counters.Failure, InterruptedException {
    var add = AddRequest.newBuilder().setName("credits:" + customer).setDelta(amount).build();
    try {
      var event = counters.once(customer + ":" + eventId, Duration.ofDays(3), add);
      return event == Counters.Event.COUNTED;
    } catch (Counters.Failure failure) {
      if (!failure.reason.equals("ALREADY_COUNTED")) {
        throw failure;
      }
      System.err.println(failure.getMessage()); // It was counted with other keys.
      return false;
    }
  }
}
