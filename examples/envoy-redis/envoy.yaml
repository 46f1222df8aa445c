# A sidecar on port 6379 that spreads short-lived rate-limit keys over two AtomicClusters.
# See docs/guides/rates.md#spread-keys-over-several-clusters.
static_resources:
  listeners:
    # The listener asks for no password, so only this pod may reach it.
    - address:
        socket_address: { address: 127.0.0.1, port_value: 6379 }
      filter_chains:
        - filters:
            - name: envoy.filters.network.redis_proxy
              typed_config:
                '@type': type.googleapis.com/envoy.extensions.filters.network.redis_proxy.v3.RedisProxy
                stat_prefix: limits
                # Envoy rejects commands that it does not know. It routes these by their first argument.
                custom_commands: [increx, cl.throttle]
                settings:
                  # Covers an election: a member replies within 2.8 s.
                  op_timeout: 3s
                  # Keys with the same {tag} go to the same group.
                  enable_hashtagging: true
                prefix_routes:
                  catch_all_route: { cluster: limits }
  clusters:
    # Do not add health_checks or outlier_detection, and do not use DNS names. Envoy sends the keys
    # of an unhealthy or unresolved backend to another group, where their counts start again.
    - name: limits
      type: STATIC
      lb_policy: MAGLEV
      connect_timeout: 1s
      typed_extension_protocol_options:
        envoy.filters.network.redis_proxy:
          '@type': type.googleapis.com/envoy.extensions.filters.network.redis_proxy.v3.RedisProtocolOptions
          auth_username: { inline_string: limiter }
          auth_password: { environment_variable: LIMITER_PASSWORD }
      # ca.crt joins the key ca.crt of both clusters' Secrets. For plaintext clusters, remove this setting.
      transport_socket:
        name: envoy.transport_sockets.tls
        typed_config:
          '@type': type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
          common_tls_context:
            validation_context:
              trusted_ca: { filename: /config/ca.crt }
              match_typed_subject_alt_names:
                - { san_type: DNS, matcher: { exact: limits-a } }
                - { san_type: DNS, matcher: { exact: limits-b } }
      load_assignment:
        cluster_name: limits
        endpoints:
          # One endpoint for each group: the cluster IP of its Service. Keys follow hash_key, so they
          # stay in their group if its address changes.
          - lb_endpoints:
              - endpoint:
                  address:
                    socket_address: { address: LIMITS_A_IP, port_value: 6379 }
                metadata:
                  filter_metadata:
                    envoy.lb: { hash_key: limits-a }
              - endpoint:
                  address:
                    socket_address: { address: LIMITS_B_IP, port_value: 6379 }
                metadata:
                  filter_metadata:
                    envoy.lb: { hash_key: limits-b }
