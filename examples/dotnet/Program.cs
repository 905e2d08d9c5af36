// This ASP.NET Core application limits a route with the stock Redis client, StackExchange.Redis. Start it with
// `dotnet run --urls http://127.0.0.1:8000`.

using System.Net;
using System.Text.RegularExpressions;
using StackExchange.Redis;

var builder = WebApplication.CreateBuilder(args);
var app = builder.Build();

// Replace this address with that of your nodes' standalone port. For a server on your laptop, use 127.0.0.1:6379, and
// leave out User and Password.
var options = ConfigurationOptions.Parse("cellserver:6380");
// A cluster with several masters has no standalone port, so it needs the next line instead, with the nodes' ordinary
// ports. configCheckSeconds=1 makes the client check the nodes' roles every second, instead of every minute. Prefer the
// standalone port where you have one. In cluster mode, calls can fail if two failovers are only a second apart.
// var options = ConfigurationOptions.Parse("10.0.0.1:6379,10.0.0.2:6379,10.0.0.3:6379,configCheckSeconds=1");
options.User = "app";
options.Password = builder.Configuration["CELLSERVER_PASSWORD"];
options.AbortOnConnectFail = false; // start even while the server is down
options.ConnectTimeout = options.AsyncTimeout = 1000;
options.ReconnectRetryPolicy = new LinearRetry(500); // the default waits longer after each failure
var redis = (await ConnectionMultiplexer.ConnectAsync(options)).GetDatabase();
await Task.WhenAny(CheckLogin(), Task.Delay(3000)); // during an outage, the check continues in the background

app.MapGet("/", () => "hello").AddEndpointFilter(async (context, next) =>
{
    var http = context.HttpContext;
    var ip = http.Connection.RemoteIpAddress!;
    // UseForwardedHeaders adds X-Original-For when it believes a proxy. Without that, all callers would share one limit.
    if (http.Request.Headers.ContainsKey("X-Forwarded-For") && !http.Request.Headers.ContainsKey("X-Original-For") && IsInternal(ip))
    {
        throw new InvalidOperationException(
            $"The request came through the proxy {ip}. Call UseForwardedHeaders, and list it in KnownProxies.");
    }
    var key = $"api:{Caller(ip)}"; // to count by user, put the user's ID in the key
    try
    {
        // WaitAsync limits the wait, because the client checks its own timeouts only once a second.
        var reply = await Throttle(key).WaitAsync(TimeSpan.FromSeconds(1));
        if ((bool)reply[0])
        {
            http.Response.Headers.RetryAfter = reply[3].ToString();
            return Results.StatusCode(429);
        }
    }
    catch (Exception e) when (!Regex.IsMatch(e.Message, "^NOPERM|unknown command")) // a mistake in the setup is not an outage
    {
        // Alert on this error, because no limit applies meanwhile. To refuse the request instead, return
        // Results.StatusCode(503) after logging it.
        app.Logger.LogError("Rate limit not checked, so the request passes: {Reason}", e.Message);
    }
    return await next(context);
});

app.Run();

// Each caller may make 16 requests at once, and after that 30 every 60 seconds.
//
// In cluster mode, keep passing the key as a RedisKey, because the client picks the node by that argument. Keep the
// second attempt too, because the client follows only one redirection, and a call can be redirected twice during a
// failover. After a crash, the second attempt can charge the caller twice.
async Task<RedisResult> Throttle(RedisKey key)
{
    Task<RedisResult> Send() => redis.ExecuteAsync("CL.THROTTLE", key, 15, 30, 60);
    try { return await Send(); }
    catch (RedisException) { return await Send(); } // a planned failover can fail the first attempt
}

static bool IsInternal(IPAddress ip) =>
    "10.0.0.0/8 172.16.0.0/12 192.168.0.0/16 100.64.0.0/10 169.254.0.0/16 127.0.0.0/8 ::1/128 fc00::/7 fe80::/10".Split(' ')
        .Any(network => IPNetwork.Parse(network).Contains(ip.IsIPv4MappedToIPv6 ? ip.MapToIPv4() : ip));

// An IPv6 client can use any address in its /64.
static string Caller(IPAddress ip)
{
    var bytes = (ip.IsIPv4MappedToIPv6 ? ip.MapToIPv4() : ip).GetAddressBytes();
    return bytes.Length == 4 ? $"{new IPAddress(bytes)}" : $"{new IPAddress([.. bytes[..8], .. new byte[8]])}/64";
}

// To a request, a rejected login looks like an outage, so check the login until it has worked once.
async Task CheckLogin()
{
    var strict = options.Clone();
    strict.AbortOnConnectFail = true;
    while (true)
    {
        try { (await ConnectionMultiplexer.ConnectAsync(strict)).Dispose(); return; }
        catch (Exception e) when (Regex.IsMatch(e.Message, "WRONGPASS|NOAUTH|NOPERM|DENIED"))
        {
            Console.Error.WriteLine($"cellserver rejects the login: {e.Message}");
            Environment.Exit(1);
        }
        catch (Exception) { await Task.Delay(500); }
    }
}
