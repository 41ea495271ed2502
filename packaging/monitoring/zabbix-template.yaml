# A template for Zabbix 6.0 and later. Link it to one host for each cluster, and set the macros HOST and TOKEN there.
zabbix_export:
  version: "6.0"
  groups:
    - uuid: 7c2cb727f85b492d88cd56e17127c64d
      name: Templates/SAN
  templates:
    - uuid: 02f34e70233948ce95574377c74cf4ff
      template: pathfleet by HTTP
      name: pathfleet by HTTP
      description: |
        The alerts and LUNs of a cluster, from one of its agents. Each alert of pathfleet is one problem.
        Set {$PATHFLEET.HOST} and {$PATHFLEET.TOKEN} on the host. The server or proxy must trust the agent's certificate.
      groups:
        - name: Templates/SAN
      macros:
        - macro: "{$PATHFLEET.HOST}"
          description: The name or IP address of one node, as in its certificate
        - macro: "{$PATHFLEET.PORT}"
          value: "8440"
        - macro: "{$PATHFLEET.SCHEME}"
          value: https
          description: Only an agent on loopback serves http
        - macro: "{$PATHFLEET.TOKEN}"
          type: SECRET_TEXT
          description: The secret from `pathfleet token add zabbix --role auditor`
        - macro: "{$PATHFLEET.INTERVAL}"
          value: 30s
          description: The time between two queries
        - macro: "{$PATHFLEET.NODATA}"
          value: 3m
          description: How long the state of the cluster can be unknown before that is a problem

      items:
        # The metrics have no error for a view that has stopped, but this route has.
        - uuid: b3fa8b865abf4360ba0d50b4a742f8b3
          name: Connection
          key: pathfleet.connection
          description: If the agent does not respond or rejects the token, this item has the reason.
          type: HTTP_AGENT
          url: "{$PATHFLEET.SCHEME}://{$PATHFLEET.HOST}:{$PATHFLEET.PORT}/api2/json/cluster/multipath/summary"
          headers:
            - name: Authorization
              value: Bearer {$PATHFLEET.TOKEN}
          verify_peer: "YES"
          verify_host: "YES"
          follow_redirects: "NO"
          timeout: 15s
          delay: "{$PATHFLEET.INTERVAL}"
          history: 1d
          trends: "0"
          preprocessing:
            - type: JAVASCRIPT
              parameters:
                - "return JSON.parse(value).data.state ? 1 : null;"

        - uuid: eee677a10d2f485dbcec288346a7ad05
          name: Raw metrics
          key: pathfleet.metrics
          type: HTTP_AGENT
          url: "{$PATHFLEET.SCHEME}://{$PATHFLEET.HOST}:{$PATHFLEET.PORT}/api2/json/metrics"
          headers:
            - name: Authorization
              value: Bearer {$PATHFLEET.TOKEN}
          verify_peer: "YES"
          verify_host: "YES"
          follow_redirects: "NO"
          timeout: 15s
          delay: "{$PATHFLEET.INTERVAL}"
          value_type: TEXT
          history: "0"
          trends: "0"
          preprocessing:
            # Without a response, LUNs become unknown instead of keeping their last state.
            - type: CHECK_NOT_SUPPORTED
              parameters: [""]
              error_handler: CUSTOM_VALUE
              error_handler_params: pathfleet_store_up 0

        - uuid: c97d60e9aa2e4c7c82032832fcdaac64
          name: Raw alerts
          key: pathfleet.alerts
          type: DEPENDENT
          master_item: {key: pathfleet.metrics}
          delay: "0"
          value_type: TEXT
          history: "0"
          trends: "0"
          preprocessing:
            - type: PROMETHEUS_TO_JSON
              parameters:
                - '{__name__=~"^(pathfleet_alert|pathfleet_alert_reported|pathfleet_problems|pathfleet_series_omitted|pathfleet_store_up)$"}'
            - type: JAVASCRIPT
              parameters:
                - |
                  // Zabbix 6.0 needs up to a minute to activate a discovered item. An error cannot wait for that,
                  // so the hash of its id selects one of these slots, which always exist.
                  var SLOTS = 64;
                  var samples = JSON.parse(value);

                  function select(name, label, wanted) {
                    return samples.filter(function (sample) {
                      return sample.name === name && (!label || sample.labels[label] === wanted);
                    });
                  }

                  function slotOf(alert) {
                    return parseInt(sha256(alert.labels.id).slice(0, 4), 16) % SLOTS;
                  }

                  // An agent that has just started can have a problem before it has its alert.
                  // Failed I/O does not count, because any number of its problems have at most one alert.
                  function awaitsAlerts(severity) {
                    var lacking = 0;
                    select('pathfleet_problems', 'severity', severity).forEach(function (problem) {
                      if (problem.labels.muted === '0' && problem.labels.code !== 'io-failed') lacking += Number(problem.value);
                    });
                    select('pathfleet_alert', 'severity', severity).forEach(function (alert) {
                      if (alert.labels.kind !== 'io-failed') lacking--;
                    });
                    return lacking > 0;
                  }

                  // An error that waits for its delay can be an open one under another id, as after a restart of the agent.
                  function awaitsReports() {
                    var reported = select('pathfleet_alert_reported', 'severity', 'error').map(function (alert) {
                      return alert.labels.id;
                    });
                    return select('pathfleet_alert', 'severity', 'error').some(function (alert) {
                      return reported.indexOf(alert.labels.id) < 0;
                    });
                  }

                  // Only a response with all alerts of the cluster can end one. A node still reports its own without the store.
                  var store = select('pathfleet_store_up')[0];
                  var omitted = select('pathfleet_series_omitted', 'kind', 'alert-reported')[0];
                  var isComplete = Boolean(store && omitted) && Number(store.value) === 1 && Number(omitted.value) === 0;

                  // A slot without a value, and a warning with null, keep their state in Zabbix.
                  var errors = {};
                  var warnings = {};
                  var slots = [];
                  var mayEndErrors = isComplete && !awaitsAlerts('error') && !awaitsReports();
                  for (var slot = 0; slot < SLOTS; slot++) {
                    slots.push({'{#SLOT}': String(slot)});
                    if (mayEndErrors) errors[slot] = '0 errors';
                  }
                  select('pathfleet_alert', 'severity', 'warning').forEach(function (alert) {
                    warnings[encodeURIComponent(alert.labels.id)] = null;
                  });

                  var titles = {};
                  select('pathfleet_alert_reported', 'severity', 'error').forEach(function (alert) {
                    var slot = slotOf(alert);
                    titles[slot] = (titles[slot] || []).concat(alert.labels.title);
                    var count = titles[slot].length;
                    errors[slot] = count + (count > 1 ? ' errors: ' : ' error: ') + titles[slot].join('; ');
                  });
                  select('pathfleet_alert_reported', 'severity', 'warning').forEach(function (alert) {
                    warnings[encodeURIComponent(alert.labels.id)] = alert.labels.title;
                  });

                  return JSON.stringify({
                    complete: isComplete,
                    slots: slots,
                    errors: errors,
                    warnings: warnings,
                    mayEndWarnings: isComplete && !awaitsAlerts('warning')
                  });

        - uuid: 2553371ff24a4d4c8548a62125da0d02
          name: Alerts are known
          key: pathfleet.known
          description: Gets no value while the agent cannot use the cluster store, or has more than 200 alerts.
          type: DEPENDENT
          master_item: {key: pathfleet.alerts}
          delay: "0"
          history: 1d
          trends: "0"
          preprocessing:
            - type: JAVASCRIPT
              parameters:
                - "return JSON.parse(value).complete ? 1 : null;"

        - uuid: 3e127a1583b14e6fb703346dc865764f
          name: Raw LUNs
          key: pathfleet.luns
          type: DEPENDENT
          master_item: {key: pathfleet.metrics}
          delay: "0"
          value_type: TEXT
          history: "0"
          trends: "0"
          preprocessing:
            - type: PROMETHEUS_TO_JSON
              parameters:
                - '{__name__=~"^(pathfleet_lun_state|pathfleet_store_up)$"} == 1'
            - type: JAVASCRIPT
              parameters:
                - |
                  var samples = JSON.parse(value);
                  var isCurrent = samples.some(function (sample) {
                    return sample.name === 'pathfleet_store_up';
                  });
                  var luns = {};
                  samples.forEach(function (sample) {
                    if (isCurrent && sample.name === 'pathfleet_lun_state') {
                      luns[encodeURIComponent(sample.labels.wwid)] = [sample.labels.state, sample.labels.alias];
                    }
                  });
                  return JSON.stringify(luns);
            # The item of each LUN reads this whole value, so they get it only after a change.
            - type: DISCARD_UNCHANGED_HEARTBEAT
              parameters: [5m]

      discovery_rules:
        - uuid: b45e2712eb824c6e817520ed173f7945
          name: Slots for errors
          key: pathfleet.errors.discovery
          type: DEPENDENT
          master_item: {key: pathfleet.alerts}
          delay: "0"
          preprocessing:
            - type: JSONPATH
              parameters: [$.slots]
            - type: DISCARD_UNCHANGED_HEARTBEAT
              parameters: [1h]
          item_prototypes:
            - uuid: 30325a01712a4737899ff972ef063fdb
              name: Errors in slot {#SLOT}
              key: pathfleet.errors[{#SLOT}]
              type: DEPENDENT
              master_item: {key: pathfleet.alerts}
              delay: "0"
              value_type: TEXT
              history: 7d
              trends: "0"
              tags:
                - {tag: component, value: errors}
              preprocessing:
                - type: JSONPATH
                  parameters: ['$.errors["{#SLOT}"]']
                  error_handler: DISCARD_VALUE
                - type: DISCARD_UNCHANGED_HEARTBEAT
                  parameters: [10m]
              trigger_prototypes:
                # The value begins with the number of errors. A further error in the slot is a further problem.
                - uuid: db2e794fc0bf4a46a5ca4ea2cb762fd9
                  name: pathfleet has an error in slot {#SLOT}
                  event_name: 'pathfleet: {{ITEM.VALUE}.regsub("^[^:]*: (.*)", \1)}'
                  description: "`pathfleet status` shows the effect and the fix."
                  priority: HIGH
                  type: MULTIPLE
                  expression: >-
                    left(last(/pathfleet by HTTP/pathfleet.errors[{#SLOT}]),1)>0 and ({TRIGGER.VALUE}=0 or
                    left(last(/pathfleet by HTTP/pathfleet.errors[{#SLOT}]),1)>left(last(/pathfleet by HTTP/pathfleet.errors[{#SLOT}],#2),1))
                  recovery_mode: RECOVERY_EXPRESSION
                  recovery_expression: left(last(/pathfleet by HTTP/pathfleet.errors[{#SLOT}]),1)=0
                  tags:
                    - {tag: scope, value: availability}

        - uuid: 616d8155128d40a98513d8e8d8b24752
          name: Warnings
          key: pathfleet.warnings.discovery
          type: DEPENDENT
          master_item: {key: pathfleet.alerts}
          delay: "0"
          # The item of a warning must outlive it, or its problem cannot recover. Do not disable lost resources.
          lifetime: 7d
          preprocessing:
            - type: JAVASCRIPT
              parameters:
                - |
                  var alerts = JSON.parse(value);
                  if (!alerts.complete) return null;
                  return JSON.stringify(Object.keys(alerts.warnings).sort().map(function (id) {
                    return {'{#ID}': id};
                  }));
            - type: DISCARD_UNCHANGED_HEARTBEAT
              parameters: [1h]
          item_prototypes:
            - uuid: 046bdfe7b1e94e2b880c58c1323e2226
              name: Warning {#ID}
              key: pathfleet.warning[{#ID}]
              type: DEPENDENT
              master_item: {key: pathfleet.alerts}
              delay: "0"
              value_type: TEXT
              history: 7d
              trends: "0"
              tags:
                - {tag: component, value: warnings}
              preprocessing:
                - type: JAVASCRIPT
                  parameters:
                    - |
                      var alerts = JSON.parse(value);
                      var title = alerts.warnings["{#ID}"];
                      if (title !== undefined) return title;
                      return alerts.mayEndWarnings ? 'ended' : null;
                - type: DISCARD_UNCHANGED_HEARTBEAT
                  parameters: [10m]
              trigger_prototypes:
                # The title comes from the value, because Zabbix would expand macros in a discovered name.
                - uuid: 06ad0799b1b54d3fbdd06fdc96c2581b
                  name: pathfleet has the warning {#ID}
                  event_name: "pathfleet: {ITEM.VALUE}"
                  description: "`pathfleet status` shows the effect and the fix."
                  priority: WARNING
                  expression: last(/pathfleet by HTTP/pathfleet.warning[{#ID}])<>"ended"
                  tags:
                    - {tag: scope, value: notice}

        # LUNs have no triggers, because one fault is one problem, however many LUNs it affects.
        - uuid: 6b86d68a7ec44698b3854c68aeee7176
          name: LUNs
          key: pathfleet.luns.discovery
          type: DEPENDENT
          master_item: {key: pathfleet.luns}
          delay: "0"
          lifetime: 7d
          preprocessing:
            - type: JAVASCRIPT
              parameters:
                - |
                  var luns = JSON.parse(value);
                  var wwids = Object.keys(luns).sort();
                  if (!wwids.length) return null;
                  return JSON.stringify(wwids.map(function (wwid) {
                    // An invisible character after a brace keeps Zabbix from reading a macro.
                    var alias = luns[wwid][1].replace(/\{/g, '{\u2060');
                    return {'{#WWID}': wwid, '{#NAME}': alias || wwid};
                  }));
            - type: DISCARD_UNCHANGED_HEARTBEAT
              parameters: [1h]
          item_prototypes:
            - uuid: 6aaa516c2bd244aea6fe6b8c68943857
              name: "LUN {#NAME}: state"
              key: pathfleet.lun[{#WWID}]
              description: "The worst state on any node: failed, missing, degraded, unknown or optimal."
              type: DEPENDENT
              master_item: {key: pathfleet.luns}
              delay: "0"
              value_type: CHAR
              history: 31d
              trends: "0"
              tags:
                - {tag: component, value: luns}
              preprocessing:
                - type: JSONPATH
                  parameters: ['$["{#WWID}"][0]']
                  error_handler: CUSTOM_VALUE
                  error_handler_params: unknown
                - type: DISCARD_UNCHANGED_HEARTBEAT
                  parameters: [6h]

  triggers:
    # Without "strict", this would not fire while a proxy of Zabbix is down.
    - uuid: cfab79e6a86a4f65811345175fb90345
      name: "pathfleet: the state of the cluster is unknown, so outages can go unnoticed"
      description: |
        If the item "Connection" has an error, check the agent, the token and the certificate.
        Otherwise run `pathfleet status` and `pathfleet store check` on the node. Open problems stay open meanwhile.
      priority: HIGH
      expression: >-
        nodata(/pathfleet by HTTP/pathfleet.connection,{$PATHFLEET.NODATA},"strict")=1 or
        nodata(/pathfleet by HTTP/pathfleet.known,{$PATHFLEET.NODATA},"strict")=1
      tags:
        - {tag: scope, value: availability}
