package example;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import dev.atomicraft.atomic.v1.AddRequest;
import dev.atomicraft.atomic.v1.AddResponse;
import dev.atomicraft.atomic.v1.AtomicServiceGrpc;
import dev.atomicraft.atomic.v1.AtomicServiceGrpc.AtomicServiceBlockingStub;
import dev.atomicraft.atomic.v1.ExtendRequest;
import dev.atomicraft.atomic.v1.LockRequest;
import dev.atomicraft.atomic.v1.OutcomeDetail;
import dev.atomicraft.atomic.v1.TransactionRequest;
import dev.atomicraft.atomic.v1.UnlockRequest;
import io.grpc.CallCredentials;
import io.grpc.ChannelCredentials;
import io.grpc.Deadline;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status.Code;
import io.grpc.StatusRuntimeException;
import io.grpc.TlsChannelCredentials;
import io.grpc.protobuf.ProtoUtils;
import io.grpc.util.AdvancedTlsX509TrustManager;
import io.grpc.util.AdvancedTlsX509TrustManager.Verification;
import java.lang.management.ManagementFactory;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import module java.base;

/** A client of Atomicraft that counts exactly through failovers. All threads can share one. */
public final class Counters implements AutoCloseable {
  /** The servers forget a request ID after two minutes, so a late repeat could count twice. */
  private static final long CALL_LIMIT_MS = 30_000;

  /** After these codes, a write may have been applied, and another member may do better. */
  private static final Set<Code> OUTAGE =
      Set.of(Code.UNAVAILABLE, Code.UNKNOWN, Code.DEADLINE_EXCEEDED, Code.CANCELLED, Code.INTERNAL);

  private static final Pattern URL =
      Pattern.compile(
          "(?:atomicraft(?<tls>s)?://(?:(?<user>[^:/?#]*):(?<password>[^/?#]+)@)?)?"
              + "(?<hosts>[^/?@]+)/?(?:\\?(?<query>[^?@]+))?");

  private final List<ManagedChannel> channels = new ArrayList<>();
  private final AtomicInteger turn = new AtomicInteger(); // Selects the channel in use.
  private final Metadata headers = new Metadata();
  // Each wait for a lock takes one of a connection's 1,000 streams, which renewals need too.
  private final Semaphore waits = new Semaphore(512, true);
  private volatile boolean hasSucceeded;

  /**
   * Takes the {@code url} of a user's Secret, or only addresses. The first call connects.
   *
   * @throws IllegalArgumentException if the URL is not valid. No message contains the password.
   */
  public Counters(String url) {
    var parts = URL.matcher(url.strip());
    require(parts.matches(), "use atomicraft[s]://USER:PASSWORD@HOST:PORT, percent-encoded");
    if (parts.group("password") != null) {
      var user = parts.group("user").isEmpty() ? "default" : parts.group("user");
      var login = decode(user + ":" + parts.group("password")).getBytes(UTF_8);
      var key = Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);
      headers.put(key, "Basic " + Base64.getEncoder().encodeToString(login));
    }
    var query = parts.group("query");
    require(parts.group("tls") != null || query == null, "only atomicrafts:// takes parameters");
    var security = parts.group("tls") == null ? InsecureChannelCredentials.create() : tls(query);
    for (var host : parts.group("hosts").split(",", -1)) {
      require(host.matches("([\\w.-]+|\\[[\\p{XDigit}:.]+]):\\d{1,5}"), "give each HOST:PORT");
      var builder = Grpc.newChannelBuilder("dns:///" + host, security);
      channels.add(builder.proxyDetector(_ -> null).disableRetry().build());
    }
  }

  /**
   * Adds {@code cost} to a quota, unless that exceeds {@code max}, so check {@code getApplied()}.
   * The key expires {@code ttl} after its first charge.
   */
  public AddResponse charge(String key, long cost, long max, Duration ttl)
      throws Failure, InterruptedException {
    if (cost < 0) {
      throw new IllegalArgumentException("a negative cost would raise the quota; use 0 or more");
    }
    var add = AddRequest.newBuilder().setName(key).setDelta(cost).setMax(max).setTtl(proto(ttl));
    var request = add.setRequestId(UUID.randomUUID().toString()).build();
    return call(stub -> stub.add(request));
  }

  /**
   * Applies all adds or none, unless the event was counted in the last {@code period}. A repeat
   * with other keys fails with the reason ALREADY_COUNTED, which is final: acknowledge the event.
   */
  public Event once(String eventId, Duration period, AddRequest... adds)
      throws Failure, InterruptedException {
    var request = TransactionRequest.newBuilder().setRequestId(UUID.randomUUID().toString());
    request.addOperationsBuilder().getOnceBuilder().setEventId(eventId).setTtl(proto(period));
    Stream.of(adds).forEach(add -> request.addOperationsBuilder().setAdd(add));
    var response = call(stub -> stub.transaction(request.build()));
    boolean isDuplicate = response.getResults(0).getOnce().getDuplicate();
    return isDuplicate ? Event.DUPLICATE : response.getApplied() ? Event.COUNTED : Event.DENIED;
  }

  /**
   * Waits for a lock, also through outages, and renews it until it is closed. Interrupt the thread
   * to give up. The lock outlives a dead holder by {@code ttl}, for which 30 s is a good choice.
   */
  public Lock lock(String name, Duration ttl) throws Failure, InterruptedException {
    var lock = new Lock(name, ttl);
    try {
      lock.acquire();
    } catch (Failure | InterruptedException | RuntimeException error) {
      lock.close(); // The reply to a grant may have been lost.
      throw error;
    }
    lock.renewer.start();
    return lock;
  }

  /**
   * Makes any call, and repeats it for at most 30 s. Give a write a new request ID, outside {@code
   * attempt}, so that all attempts have the same one.
   *
   * @throws Failure if the servers reject the call, or the time is over.
   * @throws InterruptedException after which a write may have been applied.
   */
  public <T> T call(Function<AtomicServiceBlockingStub, T> attempt)
      throws Failure, InterruptedException {
    return call(CALL_LIMIT_MS, attempt);
  }

  private <T> T call(long limitMs, Function<AtomicServiceBlockingStub, T> attempt)
      throws Failure, InterruptedException {
    var deadline = Deadline.after(Math.min(limitMs, CALL_LIMIT_MS), MILLISECONDS);
    // An attempt at a frozen member must leave time for the other members.
    long patienceMs = Math.clamp(limitMs / 6, 1_000, 5_000);
    boolean mayBeApplied = false;
    int badCertificates = 0;
    for (long pauseMs = 50; ; pauseMs = Math.min(2 * pauseMs, 1_000)) {
      int ownTurn = turn.get();
      var channel = channels.get(Math.floorMod(ownTurn, channels.size()));
      var login = new Login();
      var stub = AtomicServiceGrpc.newBlockingStub(channel).withCallCredentials(login);
      var end = deadline.minimum(Deadline.after(patienceMs, MILLISECONDS));
      try {
        T response = attempt.apply(stub.withDeadline(end));
        hasSucceeded = true;
        return response;
      } catch (StatusRuntimeException error) {
        var code = error.getStatus().getCode();
        // A rejection says nothing about the earlier attempts.
        mayBeApplied |= login.wasSent && OUTAGE.contains(code);
        badCertificates += isBadCertificate(error) ? 1 : 0;
        boolean isOutage =
            OUTAGE.contains(code) && !channel.isShutdown() && badCertificates < 3 * channels.size();
        if (Thread.interrupted()) {
          throw new InterruptedException("the call may have been applied");
        }
        if (isOutage && turn.compareAndSet(ownTurn, ownTurn + 1)) {
          // Its next call opens a new connection, so a load balancer can choose another member.
          channel.enterIdle();
        }
        if (!isOutage || deadline.timeRemaining(MILLISECONDS) <= 2 * pauseMs) {
          throw new Failure(error, mayBeApplied, isOutage);
        }
        patienceMs *= code == Code.DEADLINE_EXCEEDED ? 2 : 1; // All members may be slow.
      }
      Thread.sleep(ThreadLocalRandom.current().nextLong(pauseMs / 2, pauseMs));
    }
  }

  /** Rejects further attempts, and lets those in progress finish. Held locks expire. */
  @Override
  public void close() {
    channels.forEach(ManagedChannel::shutdown);
  }

  /** The result of {@link #once}. If a bound has denied an event, its ID is not used up. */
  public enum Event {
    COUNTED,
    DUPLICATE,
    DENIED
  }

  /** A failed call. {@code Status.fromThrowable} gives the status of its last attempt. */
  public static final class Failure extends Exception {
    private static final long serialVersionUID = 1;

    public final boolean mayBeApplied; // A new call could then count twice, except with once.
    public final boolean isOutage; // The time is over. Otherwise, the call was rejected.
    public final String reason; // From the server, such as ALREADY_COUNTED, or empty.

    private Failure(StatusRuntimeException cause, boolean mayBeApplied, boolean isOutage) {
      var outcome = mayBeApplied ? "may have been applied: " : "not applied: ";
      var advice = "; check the URL's ca-data and serverNames against the cluster's Secret";
      super(outcome + cause.getMessage() + (isBadCertificate(cause) ? advice : ""), cause);
      this.mayBeApplied = mayBeApplied;
      this.isOutage = isOutage;
      var type = ProtoUtils.metadataMarshaller(OutcomeDetail.getDefaultInstance());
      var trailers = Objects.requireNonNullElseGet(cause.getTrailers(), Metadata::new);
      var detail = trailers.get(Metadata.Key.of("atomic-outcome-bin", type));
      reason = detail == null ? "" : detail.getReason();
    }
  }

  /** A held lock. Call {@link #check} before each step of the work. */
  public final class Lock implements AutoCloseable {
    private final LockRequest request;
    private final long ttlMs;
    private final Thread renewer = Thread.ofPlatform().daemon().unstarted(this::renew);
    private long fence;
    // When the last successful call began. The TTL cannot have started earlier.
    private volatile long renewedAt;
    private volatile boolean hasEnded;

    private Lock(String name, Duration ttl) {
      // All attempts have one token, which keeps its place and finds a grant whose reply was lost.
      var token = ManagementFactory.getRuntimeMXBean().getName() + ":" + UUID.randomUUID();
      var builder = LockRequest.newBuilder().setName(name).setToken(token).setTtl(proto(ttl));
      request = builder.setWait(proto(Duration.ofSeconds(1))).build();
      ttlMs = ttl.toMillis();
    }

    /** Returns a number above that of every earlier holder. Send it with each write of the work. */
    public long fence() {
      return fence;
    }

    /** Throws {@code IllegalStateException} if the lock has ended, or is about to expire. */
    public void check() {
      if (isLost()) {
        throw new IllegalStateException("the lock was lost: " + request.getName());
      }
    }

    /** Releases the lock, also in an interrupted thread. If that fails, the lock expires. */
    @Override
    public void close() {
      hasEnded = true;
      renewer.interrupt();
      boolean isInterrupted = Thread.interrupted();
      var unlock = UnlockRequest.newBuilder().setToken(request.getToken()).build();
      try {
        call(Math.min(ttlMs, 10_000), stub -> stub.unlock(unlock));
      } catch (Failure | InterruptedException error) {
        isInterrupted |= error instanceof InterruptedException;
        var logger = System.getLogger(Counters.class.getName());
        logger.log(System.Logger.Level.WARNING, "cannot unlock " + request.getName(), error);
      }
      if (isInterrupted) {
        Thread.currentThread().interrupt();
      }
    }

    private void acquire() throws Failure, InterruptedException {
      for (int lateGrants = 0; lateGrants < 5; ) {
        waits.acquire();
        try {
          renewedAt = System.nanoTime();
          var response = call(stub -> stub.lock(request));
          fence = response.getFence();
          // A late grant may have expired. Asking again restarts its TTL, or waits again.
          if (response.getAcquired() && ageMs() < ttlMs / 3) {
            return;
          }
          lateGrants += response.getAcquired() ? 1 : 0;
        } catch (Failure failure) {
          // If no call has ever succeeded, the URL may be wrong, which waiting would hide.
          if (!failure.isOutage || !hasSucceeded) {
            throw failure;
          }
        } finally {
          waits.release();
        }
      }
      throw new IllegalStateException("the servers are too slow for this lock; use a longer TTL");
    }

    private void renew() {
      var extend = ExtendRequest.newBuilder().setReservationId(request.getToken());
      extend.setTtl(request.getTtl());
      try {
        for (; !isLost(); Thread.sleep(Math.max(ttlMs / 3 - ageMs(), ttlMs / 30))) {
          var sentAt = System.nanoTime();
          try {
            if (!call(ttlMs, stub -> stub.extend(extend.build())).getApplied() || isLost()) {
              hasEnded = true;
            }
            renewedAt = sentAt;
          } catch (Failure _) {
            // A later renewal may succeed. If none does, isLost becomes true.
          }
        }
      } catch (InterruptedException _) {
        // The lock was closed.
      }
    }

    private boolean isLost() {
      return ageMs() > ttlMs * 0.9 || hasEnded;
    }

    private long ageMs() {
      return (System.nanoTime() - renewedAt) / 1_000_000;
    }
  }

  /** Adds the password. gRPC asks for it only when it has a connection for the attempt. */
  private final class Login extends CallCredentials {
    volatile boolean wasSent;

    @Override
    public void applyRequestMetadata(RequestInfo info, Executor executor, MetadataApplier applier) {
      wasSent = true;
      applier.apply(headers);
    }
  }

  /** Replaces the check of the host name. A "*" matches any text without ".", "/" and ":". */
  private record ServerNames(String accepted)
      implements AdvancedTlsX509TrustManager.SslSocketAndEnginePeerVerifier {
    @Override
    public void verifyPeerCertificate(X509Certificate[] chain, String type, SSLEngine engine)
        throws CertificateException {
      var rule = Pattern.quote(accepted).replace("*", "\\E[^./:]+\\Q").replace(",", "\\E|\\Q");
      var entries = chain[0].getSubjectAlternativeNames();
      var names = entries == null ? List.of() : entries.stream().map(one -> one.get(1)).toList();
      if (names.stream().noneMatch(name -> name.toString().matches("(?i)" + rule))) {
        throw new CertificateException("the server's certificate is only for " + names);
      }
    }

    @Override
    public void verifyPeerCertificate(X509Certificate[] chain, String type, Socket socket)
        throws CertificateException {
      verifyPeerCertificate(chain, type, (SSLEngine) null);
    }
  }

  private static ChannelCredentials tls(String query) {
    Map<String, String> parameters = new HashMap<>();
    for (var parameter : query == null ? new String[0] : query.split("&")) {
      require(parameter.matches("(ca|ca-data|serverNames)=.+"), "use ca, ca-data or serverNames");
      var pair = parameter.split("=", 2);
      parameters.put(pair[0], decode(pair[1]));
    }
    var builder = AdvancedTlsX509TrustManager.newBuilder();
    if (parameters.get("serverNames") instanceof String names) {
      builder.setVerification(Verification.CERTIFICATE_ONLY_VERIFICATION);
      builder.setSslSocketAndEnginePeerVerifier(new ServerNames(names));
    }
    try {
      var trust = builder.build();
      if (parameters.get("ca") instanceof String file) {
        trust.updateTrustCredentials(new File(file));
      } else if (parameters.get("ca-data") instanceof String data) {
        var authorities = new ArrayList<X509Certificate>();
        for (var encoded : data.split("\\.", -1)) {
          var der = new ByteArrayInputStream(Base64.getUrlDecoder().decode(encoded));
          var factory = CertificateFactory.getInstance("X.509");
          authorities.add((X509Certificate) factory.generateCertificate(der));
        }
        trust.updateTrustCredentials(authorities.toArray(X509Certificate[]::new));
      } else {
        trust.useSystemDefaultTrustCerts();
      }
      return TlsChannelCredentials.newBuilder().trustManager(trust).build();
    } catch (GeneralSecurityException | IOException | IllegalArgumentException error) {
      throw new IllegalArgumentException("cannot read the URL's CAs; copy all of it again", error);
    }
  }

  private static String decode(String text) {
    require(!text.matches("(?s).*%(?!\\p{XDigit}{2}).*"), "write a \"%\" as %25");
    return URLDecoder.decode(text.replace("+", "%2B"), UTF_8);
  }

  private static void require(boolean isValid, String remedy) {
    if (!isValid) {
      throw new IllegalArgumentException("the URL is not valid: " + remedy);
    }
  }

  private static boolean isBadCertificate(Throwable error) {
    return error != null
        && (error instanceof CertificateException || isBadCertificate(error.getCause()));
  }

  private static com.google.protobuf.Duration proto(Duration time) {
    var builder = com.google.protobuf.Duration.newBuilder();
    return builder.setSeconds(time.getSeconds()).setNanos(time.getNano()).build();
  }
}
