core_cold += files('abuse_guard.cc', 'auth_worker.cc', 'authenticators.cc', 'history_allowance.cc', 'login.cc',
  'logins.cc', 'mqtt_login_authenticator.cc', 'password_authenticator.cc', 'permit_checks.cc',
  'program_authenticator.cc', 'proxy_authenticator.cc')
