package example;

import java.time.Duration;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.stereotype.Service;

/** Work that only one task of all processes may do at a time; see docs/guides/locks.md. */
@Service
class Report {
  private final Counters counters;
  private final Duration ttl;
  private final long workMs;

  Report(Counters counters, @Value("${lock.ttl.ms}") long ttlMs, @Value("${work.ms}") long workMs) {
    this.counters = counters;
    this.ttl = Duration.ofMillis(ttlMs);
    this.workMs = workMs;
  }

  void write() throws Counters.Failure, InterruptedException {
    try (var lock = counters.lock("report", ttl)) {
      IO.println("holding " + lock.fence());
      for (int step = 0; step < workMs / 50; step++) {
        lock.check();
        Thread.sleep(50); // A step of the work. Send lock.fence() with each write.
      }
      IO.println("done " + lock.fence());
    }
  }
}
