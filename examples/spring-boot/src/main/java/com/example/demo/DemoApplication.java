package com.example.demo;

import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.ClusterTopologyRefreshOptions;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import org.apache.catalina.util.NetMaskSet;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
// In Spring Boot 3.5, import this class from org.springframework.boot.autoconfigure.data.redis.
import org.springframework.boot.data.redis.autoconfigure.LettuceClientOptionsBuilderCustomizer;
import org.springframework.context.annotation.Bean;
import org.springframework.dao.DataAccessException;
import org.springframework.data.redis.connection.RedisConnection;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.data.redis.core.script.RedisScript;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.stereotype.Component;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.servlet.HandlerInterceptor;
import org.springframework.web.servlet.config.annotation.InterceptorRegistry;
import org.springframework.web.servlet.config.annotation.WebMvcConfigurer;

// This application limits a route with Spring Data Redis and its default client, Lettuce. The server's address is in
// application.properties.
@SpringBootApplication
@EnableScheduling
@RestController
public class DemoApplication implements WebMvcConfigurer {
    private final RateLimit rateLimit;

    DemoApplication(RateLimit rateLimit) {
        this.rateLimit = rateLimit;
    }

    public static void main(String[] args) {
        SpringApplication.run(DemoApplication.class, args);
    }

    @GetMapping("/")
    String hello() {
        return "hello";
    }

    @Override
    public void addInterceptors(InterceptorRegistry registry) {
        registry.addInterceptor(rateLimit).addPathPatterns("/");
    }

    // In cluster mode, the application relies on these settings to survive a failover.
    @Bean
    static LettuceClientOptionsBuilderCustomizer failover() {
        return options -> {
            if (options instanceof ClusterClientOptions.Builder cluster) {
                // This setting and closeStaleConnections matter if the nodes announce host names, as they do with the
                // Helm chart. A redirection contains an IP address, which Lettuce then mistakes for an unknown node.
                // Without them, Lettuce would refuse to connect to that address, or close the connection during a call.
                cluster.validateClusterNodeMembership(false);
                cluster.topologyRefreshOptions(ClusterTopologyRefreshOptions.builder()
                    // Look for the master every second. A master that has lost power closes no connection, so Lettuce
                    // would not notice otherwise.
                    .enablePeriodicRefresh(Duration.ofSeconds(1))
                    .closeStaleConnections(false)
                    .build());
            }
        };
    }
}

@Component
class RateLimit implements HandlerInterceptor {
    // Each caller may make 16 requests at once, and after that 30 every 60 seconds. The command is in a script, because
    // Spring Data cannot read the reply otherwise. A direct connection.execute("CL.THROTTLE", ...) charges the caller
    // and then throws an exception.
    static final RedisScript<List> THROTTLE =
        RedisScript.of("return redis.call('CL.THROTTLE', KEYS[1], 15, 30, 60)", List.class);

    // These errors mean a mistake in the setup, which is not an outage.
    static final String MISTAKES = "WRONGPASS|NOAUTH|NOPERM|DENIED|can't run this command|[Uu]nknown (Redis )?command"
        + "|cluster support disabled|RedisProtocolException|NotSslRecord|[Cc]ertificat";

    private final NetMaskSet internalNetworks = new NetMaskSet();
    private final boolean ignoresProxies;
    private final StringRedisTemplate cellserver;
    private volatile DataAccessException connectError;

    RateLimit(StringRedisTemplate cellserver, @Value("${server.forward-headers-strategy:none}") String strategy) {
        internalNetworks.addAll("10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16, 100.64.0.0/10, 169.254.0.0/16, 127.0.0.0/8,"
            + "::1, fc00::/7, fe80::/10");
        ignoresProxies = strategy.equalsIgnoreCase("none");
        this.cellserver = cellserver;
        connect();
    }

    // Spring Data opens its first connection under a lock, so requests must not wait for that.
    @Scheduled(fixedDelay = 500)
    void connectInBackground() {
        if (connectError != null) {
            connect();
        }
    }

    private void connect() {
        try {
            cellserver.execute(RedisConnection::ping, true);
            connectError = null;
        } catch (DataAccessException e) {
            connectError = e;
        }
    }

    @Override
    public boolean preHandle(HttpServletRequest request, HttpServletResponse response, Object handler)
            throws UnknownHostException {
        String key = "api:" + caller(request); // to count by user, put the user's ID in the key
        List<?> reply;
        try {
            if (connectError instanceof DataAccessException e) {
                throw e;
            }
            reply = cellserver.execute(THROTTLE, List.of(key));
        } catch (DataAccessException e) {
            String reason = e.getMostSpecificCause().toString();
            if (reason.matches("(?s).*(" + MISTAKES + ").*")) {
                throw e;
            }
            // Alert on this warning, because no limit applies meanwhile. To refuse the request instead, set the status
            // 503 and return false.
            LoggerFactory.getLogger(RateLimit.class).warn("Rate limit not checked, so the request passes: {}", reason);
            return true;
        }
        if (reply.get(0).equals(0L)) {
            return true;
        }
        response.setStatus(429);
        response.setHeader("Retry-After", reply.get(3).toString());
        return false;
    }

    private String caller(HttpServletRequest request) throws UnknownHostException {
        InetAddress peer = InetAddress.ofLiteral(request.getRemoteAddr());
        if (ignoresProxies && request.getHeader("X-Forwarded-For") != null && internalNetworks.contains(peer)) {
            // All callers would share one limit.
            throw new IllegalStateException("The request came through the proxy " + peer.getHostAddress()
                + ". List it in server.tomcat.remoteip.internal-proxies, and set server.forward-headers-strategy=native.");
        }
        byte[] address = peer.getAddress(); // 4 bytes for mapped IPv4
        if (address.length == 4) {
            return InetAddress.getByAddress(address).getHostAddress();
        }
        Arrays.fill(address, 8, 16, (byte) 0); // an IPv6 client can use any address in its /64
        return InetAddress.getByAddress(address).getHostAddress() + "/64";
    }
}
