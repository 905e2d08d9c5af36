<?php

// Laravel believes X-Forwarded-For from these proxies, such as TRUSTED_PROXIES=10.0.0.0/24,10.0.1.0/24 in .env.
// An empty value means that there is no proxy.
return ['proxies' => env('TRUSTED_PROXIES')];
