<?php

// Add these variables to your application's .env. Exporting them is not enough, because `php artisan serve` can drop
// exported variables.
return [
    // The address is that of a single server, or of your nodes' standalone port. The example avoids cluster mode, where
    // some of phpredis's calls fail for as long as a node hangs. For Predis, or for a cluster with several masters, see
    // docs/start/redis-clients.md in cellserver's repository.
    'address' => env('CELLSERVER_ADDRESS', '127.0.0.1:6379'),
    'user' => env('CELLSERVER_USER', 'default'),
    // When you change the password, keep the old one valid until every instance uses the new one.
    'password' => env('CELLSERVER_PASSWORD'),
];
