<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="fournines">
        <nvpair id="fournines-cluster-name" name="cluster-name" value="metal" />
        <nvpair id="fournines-stonith-enabled" name="stonith-enabled" value="true" />
        <nvpair id="fournines-stonith-action" name="stonith-action" value="reboot" />
        <nvpair id="fournines-startup-fencing" name="startup-fencing" value="false" />
        <nvpair id="fournines-stonith-timeout" name="stonith-timeout" value="60s" />
        <nvpair id="fournines-no-quorum-policy" name="no-quorum-policy" value="stop" />
        <nvpair id="fournines-dc-deadtime" name="dc-deadtime" value="30s" />
        <nvpair id="fournines-load-threshold" name="load-threshold" value="100000%" />
        <nvpair id="fournines-transition-delay" name="transition-delay" value="200ms" />
        <nvpair id="fournines-priority-fencing-delay" name="priority-fencing-delay" value="0s" />
      </cluster_property_set>
    </crm_config>
    <nodes />
    <resources>
      <primitive id="vip" class="ocf" provider="fournines" type="vip">
        <instance_attributes id="vip-params">
          <nvpair id="vip-params-ip" name="ip" value="10.20.0.10" />
          <nvpair id="vip-params-cidr_netmask" name="cidr_netmask" value="24" />
          <nvpair id="vip-params-patience" name="patience" value="2" />
        </instance_attributes>
        <meta_attributes id="vip-meta">
          <nvpair id="vip-meta-migration-threshold" name="migration-threshold" value="1" />
          <nvpair id="vip-meta-requires" name="requires" value="quorum" />
        </meta_attributes>
        <operations>
          <op id="vip-monitor" name="monitor" interval="1s" timeout="10s" />
          <op id="vip-start" name="start" interval="0s" timeout="30s" />
          <op id="vip-stop" name="stop" interval="0s" timeout="20s" />
        </operations>
      </primitive>
      <primitive id="vip-public" class="ocf" provider="fournines" type="vip">
        <instance_attributes id="vip-public-params">
          <nvpair id="vip-public-params-ip" name="ip" value="198.51.100.10" />
          <nvpair id="vip-public-params-cidr_netmask" name="cidr_netmask" value="28" />
          <nvpair id="vip-public-params-subnet" name="subnet" value="198.51.100.0/28" />
          <nvpair id="vip-public-params-gateway" name="gateway" value="198.51.100.1" />
          <nvpair id="vip-public-params-patience" name="patience" value="2" />
        </instance_attributes>
        <meta_attributes id="vip-public-meta">
          <nvpair id="vip-public-meta-migration-threshold" name="migration-threshold" value="1" />
          <nvpair id="vip-public-meta-requires" name="requires" value="quorum" />
          <nvpair id="vip-public-meta-resource-stickiness" name="resource-stickiness" value="0" />
        </meta_attributes>
        <operations>
          <op id="vip-public-monitor" name="monitor" interval="1s" timeout="10s" />
          <op id="vip-public-start" name="start" interval="0s" timeout="30s" />
          <op id="vip-public-stop" name="stop" interval="0s" timeout="20s" />
        </operations>
      </primitive>
      <primitive id="instance-ha" class="ocf" provider="fournines" type="instance-ha">
        <operations>
          <op id="instance-ha-monitor" name="monitor" interval="10s" timeout="120s" />
          <op id="instance-ha-monitor-10" name="monitor" interval="30s" timeout="120s">
            <instance_attributes id="instance-ha-monitor-10-params">
              <nvpair id="instance-ha-monitor-10-params-OCF_CHECK_LEVEL" name="OCF_CHECK_LEVEL" value="10" />
            </instance_attributes>
          </op>
          <op id="instance-ha-start" name="start" interval="0s" timeout="120s" />
          <op id="instance-ha-stop" name="stop" interval="0s" timeout="180s" />
        </operations>
      </primitive>
      <primitive id="fence-ctl1" class="stonith" type="fence_bmc">
        <instance_attributes id="fence-ctl1-params">
          <nvpair id="fence-ctl1-params-ip" name="ip" value="10.20.9.11" />
          <nvpair id="fence-ctl1-params-ipport" name="ipport" value="443" />
          <nvpair id="fence-ctl1-params-systems_uri" name="systems_uri" value="/redfish/v1/Systems/1" />
          <nvpair id="fence-ctl1-params-username" name="username" value="fence" />
          <nvpair id="fence-ctl1-params-password_script" name="password_script" value="/etc/fournines/bmc-ctl1" />
          <nvpair id="fence-ctl1-params-pcmk_host_list" name="pcmk_host_list" value="ctl1" />
          <nvpair id="fence-ctl1-params-power_timeout" name="power_timeout" value="18" />
          <nvpair id="fence-ctl1-params-disable_timeout" name="disable_timeout" value="0" />
        </instance_attributes>
        <operations>
          <op id="fence-ctl1-start" name="start" interval="0s" timeout="60s" />
          <op id="fence-ctl1-monitor" name="monitor" interval="84s" timeout="60s" />
        </operations>
      </primitive>
      <primitive id="fence-ctl2" class="stonith" type="fence_bmc">
        <instance_attributes id="fence-ctl2-params">
          <nvpair id="fence-ctl2-params-ip" name="ip" value="10.20.9.12" />
          <nvpair id="fence-ctl2-params-ipport" name="ipport" value="443" />
          <nvpair id="fence-ctl2-params-systems_uri" name="systems_uri" value="/redfish/v1/Systems/1" />
          <nvpair id="fence-ctl2-params-username" name="username" value="fence" />
          <nvpair id="fence-ctl2-params-password_script" name="password_script" value="/etc/fournines/bmc-ctl2" />
          <nvpair id="fence-ctl2-params-pcmk_host_list" name="pcmk_host_list" value="ctl2" />
          <nvpair id="fence-ctl2-params-power_timeout" name="power_timeout" value="18" />
          <nvpair id="fence-ctl2-params-disable_timeout" name="disable_timeout" value="0" />
        </instance_attributes>
        <operations>
          <op id="fence-ctl2-start" name="start" interval="0s" timeout="60s" />
          <op id="fence-ctl2-monitor" name="monitor" interval="84s" timeout="60s" />
        </operations>
      </primitive>
      <primitive id="fence-ctl3" class="stonith" type="fence_bmc">
        <instance_attributes id="fence-ctl3-params">
          <nvpair id="fence-ctl3-params-ip" name="ip" value="10.20.9.13" />
          <nvpair id="fence-ctl3-params-ipport" name="ipport" value="443" />
          <nvpair id="fence-ctl3-params-systems_uri" name="systems_uri" value="/redfish/v1/Systems/1" />
          <nvpair id="fence-ctl3-params-username" name="username" value="fence" />
          <nvpair id="fence-ctl3-params-password_script" name="password_script" value="/etc/fournines/bmc-ctl3" />
          <nvpair id="fence-ctl3-params-pcmk_host_list" name="pcmk_host_list" value="ctl3" />
          <nvpair id="fence-ctl3-params-power_timeout" name="power_timeout" value="18" />
          <nvpair id="fence-ctl3-params-disable_timeout" name="disable_timeout" value="0" />
        </instance_attributes>
        <operations>
          <op id="fence-ctl3-start" name="start" interval="0s" timeout="60s" />
          <op id="fence-ctl3-monitor" name="monitor" interval="84s" timeout="60s" />
        </operations>
      </primitive>
      <primitive id="fence-cmp01" class="stonith" type="fence_bmc">
        <instance_attributes id="fence-cmp01-params">
          <nvpair id="fence-cmp01-params-ip" name="ip" value="10.20.9.21" />
          <nvpair id="fence-cmp01-params-ipport" name="ipport" value="443" />
          <nvpair id="fence-cmp01-params-systems_uri" name="systems_uri" value="/redfish/v1/Systems/1" />
          <nvpair id="fence-cmp01-params-username" name="username" value="fence" />
          <nvpair id="fence-cmp01-params-password_script" name="password_script" value="/etc/fournines/bmc-cmp01" />
          <nvpair id="fence-cmp01-params-pcmk_host_list" name="pcmk_host_list" value="cmp01" />
          <nvpair id="fence-cmp01-params-power_timeout" name="power_timeout" value="18" />
          <nvpair id="fence-cmp01-params-disable_timeout" name="disable_timeout" value="0" />
        </instance_attributes>
        <operations>
          <op id="fence-cmp01-start" name="start" interval="0s" timeout="60s" />
          <op id="fence-cmp01-monitor" name="monitor" interval="84s" timeout="60s" />
        </operations>
      </primitive>
      <primitive id="fence-cmp02" class="stonith" type="fence_bmc">
        <instance_attributes id="fence-cmp02-params">
          <nvpair id="fence-cmp02-params-ip" name="ip" value="10.20.9.22" />
          <nvpair id="fence-cmp02-params-ipport" name="ipport" value="443" />
          <nvpair id="fence-cmp02-params-systems_uri" name="systems_uri" value="/redfish/v1/Systems/1" />
          <nvpair id="fence-cmp02-params-username" name="username" value="fence" />
          <nvpair id="fence-cmp02-params-password_script" name="password_script" value="/etc/fournines/bmc-cmp02" />
          <nvpair id="fence-cmp02-params-pcmk_host_list" name="pcmk_host_list" value="cmp02" />
          <nvpair id="fence-cmp02-params-power_timeout" name="power_timeout" value="18" />
          <nvpair id="fence-cmp02-params-disable_timeout" name="disable_timeout" value="0" />
        </instance_attributes>
        <operations>
          <op id="fence-cmp02-start" name="start" interval="0s" timeout="60s" />
          <op id="fence-cmp02-monitor" name="monitor" interval="84s" timeout="60s" />
        </operations>
      </primitive>
      <primitive id="fence-cmp03" class="stonith" type="fence_bmc">
        <instance_attributes id="fence-cmp03-params">
          <nvpair id="fence-cmp03-params-ip" name="ip" value="10.20.9.23" />
          <nvpair id="fence-cmp03-params-ipport" name="ipport" value="443" />
          <nvpair id="fence-cmp03-params-systems_uri" name="systems_uri" value="/redfish/v1/Systems/1" />
          <nvpair id="fence-cmp03-params-username" name="username" value="fence" />
          <nvpair id="fence-cmp03-params-password_script" name="password_script" value="/etc/fournines/bmc-cmp03" />
          <nvpair id="fence-cmp03-params-pcmk_host_list" name="pcmk_host_list" value="cmp03" />
          <nvpair id="fence-cmp03-params-power_timeout" name="power_timeout" value="18" />
          <nvpair id="fence-cmp03-params-disable_timeout" name="disable_timeout" value="0" />
        </instance_attributes>
        <operations>
          <op id="fence-cmp03-start" name="start" interval="0s" timeout="60s" />
          <op id="fence-cmp03-monitor" name="monitor" interval="84s" timeout="60s" />
        </operations>
      </primitive>
      <primitive id="fence-cmp04" class="stonith" type="fence_bmc">
        <instance_attributes id="fence-cmp04-params">
          <nvpair id="fence-cmp04-params-ip" name="ip" value="10.20.9.24" />
          <nvpair id="fence-cmp04-params-ipport" name="ipport" value="443" />
          <nvpair id="fence-cmp04-params-systems_uri" name="systems_uri" value="/redfish/v1/Systems/1" />
          <nvpair id="fence-cmp04-params-username" name="username" value="fence" />
          <nvpair id="fence-cmp04-params-password_script" name="password_script" value="/etc/fournines/bmc-cmp04" />
          <nvpair id="fence-cmp04-params-pcmk_host_list" name="pcmk_host_list" value="cmp04" />
          <nvpair id="fence-cmp04-params-power_timeout" name="power_timeout" value="18" />
          <nvpair id="fence-cmp04-params-disable_timeout" name="disable_timeout" value="0" />
        </instance_attributes>
        <operations>
          <op id="fence-cmp04-start" name="start" interval="0s" timeout="60s" />
          <op id="fence-cmp04-monitor" name="monitor" interval="84s" timeout="60s" />
        </operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="vip-fit" rsc="vip">
        <rule id="vip-fit-rule" score="1000">
          <expression id="vip-fit-is" attribute="unfit" operation="not_defined" />
        </rule>
      </rsc_location>
      <rsc_location id="vip-apart" rsc="vip">
        <rule id="vip-apart-rule" score="-10">
          <expression id="vip-apart-is" attribute="#is_dc" operation="eq" value="true" />
        </rule>
      </rsc_location>
      <rsc_location id="vip-apart-galera" rsc="vip">
        <rule id="vip-apart-galera-rule" score="20">
          <expression id="vip-apart-galera-is" attribute="#uname" operation="ne" value="ctl1" />
        </rule>
      </rsc_location>
      <rsc_colocation id="vip-public-with-vip" rsc="vip-public" with-rsc="vip" score="INFINITY" />
      <rsc_location id="instance-ha-fit" rsc="instance-ha">
        <rule id="instance-ha-fit-rule" score="1000">
          <expression id="instance-ha-fit-is" attribute="unfit" operation="not_defined" />
        </rule>
      </rsc_location>
      <rsc_location id="fence-ctl1-elsewhere" rsc="fence-ctl1" node="ctl1" score="-INFINITY" />
      <rsc_location id="fence-ctl2-elsewhere" rsc="fence-ctl2" node="ctl2" score="-INFINITY" />
      <rsc_location id="fence-ctl3-elsewhere" rsc="fence-ctl3" node="ctl3" score="-INFINITY" />
    </constraints>
    <rsc_defaults>
      <meta_attributes id="rsc-options">
        <nvpair id="rsc-options-resource-stickiness" name="resource-stickiness" value="100" />
        <nvpair id="rsc-options-migration-threshold" name="migration-threshold" value="3" />
        <nvpair id="rsc-options-failure-timeout" name="failure-timeout" value="60s" />
      </meta_attributes>
    </rsc_defaults>
    <op_defaults>
      <meta_attributes id="fournines-fence-stop" score="2">
        <rule id="fournines-fence-stop-rule">
          <rsc_expression id="fournines-fence-stop-class" class="stonith" />
          <op_expression id="fournines-fence-stop-op" name="stop" />
        </rule>
        <nvpair id="fournines-fence-stop-on-fail" name="on-fail" value="ignore" />
      </meta_attributes>
    </op_defaults>
  </configuration>
  <status />
</cib>
