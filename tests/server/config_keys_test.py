#!/usr/bin/env python3
"""Proves that pipit knows every key and every flag that nats-server knows: each is built, refused as not
supported, or has no meaning here, but none is an "unknown field".

    config_keys_test.py PIPIT

KEYS and FLAGS are those of the nats-server that VERSION names. If its source lies among the modules of Go,
or $NATS_SERVER_SOURCE names the folder `server` of any version, the tables are compared with that source.
"""
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.support.server_process import check, equal, tap

PIPIT = str(Path(sys.argv[1]).resolve())
VERSION = "2.15.4"

# Block: the function of opts.go that reads it, how far its keys are indented, the keys.
KEYS = {
    "": ("processConfigFileLine", 1, """
        listen client_advertise port server_name host net debug trace trace_verbose
        trace_headers logtime logtime_utc mappings maps disable_sublist_cache no_sublist_cache
        accounts default_sentinel authorization http https http_port monitor_port https_port
        http_base_path cluster gateway leaf leafnodes store_dir storedir jetstream logfile
        log_file logfile_size_limit log_size_limit logfile_max_num log_max_num syslog
        remote_syslog pidfile pid_file ports_file_dir prof_port prof_block_rate max_control_line
        max_payload max_pending proxy_protocol max_connections max_conn max_traced_msg_len
        max_subscriptions max_subs max_sub_tokens max_subscription_tokens ping_interval ping_max
        tls ocsp allow_non_tls write_deadline write_timeout lame_duck_duration
        lame_duck_grace_period operator operators roots root root_operators root_operator
        resolver account_resolver accounts_resolver resolver_tls resolver_preload
        resolver_pinned_accounts no_auth_user system_account system no_system_account no_system
        no_sys_acc no_header_support trusted trusted_keys connect_error_reports
        reconnect_error_reports websocket ws mqtt server_tags server_metadata feature_flags
        default_js_domain ocsp_cache no_fast_producer_stall max_closed_clients proxies
        max_connect_line allowed_algorithms"""),
    "authorization": ("parseAuthorization", 2, """
        user username pass password token timeout users default_permission default_permissions
        permissions auth_callout auth_hook proxy_required"""),
    "websocket": ("parseWebsocket", 2, """
        listen port host net advertise no_tls tls same_origin allowed_origins allowed_origin
        allow_origins allow_origin origins origin handshake_timeout compress compression
        authorization authentication jwt_cookie user_cookie pass_cookie token_cookie
        no_auth_user headers ping_interval"""),
    "mqtt": ("parseMQTT", 2, """
        listen port host net tls authorization authentication no_auth_user ack_wait ackwait
        js_api_timeout api_timeout max_ack_pending max_pending max_inflight js_domain
        stream_replicas consumer_replicas consumer_memory_storage consumer_inactive_threshold
        consumer_auto_cleanup reject_qos2_publish downgrade_qos2_subscribe"""),
    "tls": ("parseTLS", 2, """
        cert_file key_file ca_file insecure verify verify_and_map
        verify_cert_and_check_known_urls allow_insecure_cipher_suites cipher_suites
        curve_preferences timeout connection_rate_limit pinned_certs cert_store cert_match_by
        cert_match ca_certs_match handshake_first first immediate cert_match_skip_invalid
        ocsp_peer certs certificates min_version"""),
    "jetstream": ("parseJetStream", 3, """
        strict store store_dir storedir sync sync_interval max_memory_store max_mem_store
        max_mem max_file_store max_file domain enable enabled key ek encryption_key prev_key
        prev_ek prev_encryption_key cipher extension_hint limits tpm unique_tag
        max_outstanding_catchup max_buffered_size max_buffered_msgs request_queue_limit
        info_queue_limit meta_compact meta_compact_size meta_compact_sync max_concurrent_io"""),
    "jetstream.limits": ("parseJetStreamLimits", 2, """
        max_ack_pending max_ha_assets max_request_batch default_max_consumers duplicate_window
        batch"""),
    "cluster": ("parseCluster", 2, """
        name listen port host net authorization routes tls cluster_advertise advertise
        no_advertise connect_retries connect_backoff permissions pool_size accounts compression
        ping_interval ping_max write_deadline write_timeout"""),
}
FLAGS = """
    h help port p n name server_name addr a net client_advertise D debug V VV trace DV DVV T
    logtime logtime_utc user pass auth m http_port ms https_port c config t test_reload sl
    signal P pid ports_file_dir l log log_size_limit s syslog r remote_syslog version v profile
    routes cluster cluster_listen cluster_advertise no_advertise connect_retries cluster_name
    help_tls tls tlsverify tlscert tlskey tlscacert max_traced_msg_len js jetstream sd store_dir"""


def unknown_fields(block, keys):
    """Which of `keys` pipit does not know in that block, e.g. "jetstream.limits"."""
    text = "\n".join(f"{key}: {{}}" for key in keys)
    for name in reversed(block.split(".") if block else []):
        text = f"{name} {{\n{text}\n}}"
    with tempfile.NamedTemporaryFile("w", suffix=".conf") as file:
        file.write(text)
        file.flush()
        done = subprocess.run([PIPIT, "-t", "-c", file.name], capture_output=True, text=True, timeout=30,
                              check=False)
    return re.findall(r'unknown field "(\w+)"', done.stderr)


def keys_are_known():
    for block, (_, _, keys) in KEYS.items():
        equal((block, unknown_fields(block, [*keys.split(), "no_such_key"])), (block, ["no_such_key"]))


def flags_are_known():
    for flag in FLAGS.split():
        done = subprocess.run([PIPIT, f"--{flag}=0", "--no_such_flag"], capture_output=True, text=True,
                              timeout=30, check=False)
        check(not re.search(rf"not defined: -{flag}\b", done.stderr), done.stderr.partition("\n")[0])


def source():
    """opts.go of that nats-server, or None."""
    if folder := os.environ.get("NATS_SERVER_SOURCE"):
        return Path(folder) / "opts.go"
    modules = Path(os.environ.get("GOMODCACHE") or Path.home() / "go/pkg/mod")
    path = modules / f"github.com/nats-io/nats-server/v2@v{VERSION}/server/opts.go"
    return path if path.exists() else None


def keys_of(text, function, tabs):
    body = re.search(rf"^func (?:\(.*?\) )?{function}\(.*?^}}", text, re.DOTALL | re.MULTILINE)[0]
    cases = re.findall(rf'^\t{{{tabs}}}case ("[^:]*):$', body, re.MULTILINE)
    return {key for case in cases for key in re.findall(r'"(\w+)"', case)}


def tables_are_complete():
    path = source()
    if path is None:
        return
    text = path.read_text()
    for block, (function, tabs, keys) in KEYS.items():
        equal((block, sorted(keys_of(text, function, tabs) - set(keys.split()))), (block, []))
    flags = set(re.findall(r'^\tfs\.\w+\((?:&[\w.]+, )?"(\w+)"', text, re.MULTILINE))
    check(flags, "no flags in", path)
    equal(sorted(flags - set(FLAGS.split())), [])


tap([
    ("every key of nats-server is known", keys_are_known),
    ("every flag of nats-server is known", flags_are_known),
    (f"the tables have what the source of nats-server {VERSION} has", tables_are_complete),
])
