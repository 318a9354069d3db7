/* Linked into the static brokers. glibc would load the modules that /etc/nsswitch.conf names, such as "resolve" or
   "mdns4_minimal". They belong to the system's own glibc, and can crash a program that contains another one. These two
   lookups are built in. */
int __nss_configure_lookup(const char* database, const char* services);

__attribute__((constructor)) static void use_built_in_lookups(void) {
  __nss_configure_lookup("hosts", "files dns");
}
