// Drives an AMT with Intel's own client, over TLS with a pinned certificate and digest login, and prints what that client has read as JSON.
//
// Usage: amt-client <host:port> <fingerprint> <user> <password> read|off|pxe
package main

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"

	"github.com/device-management-toolkit/go-wsman-messages/v2/pkg/wsman"
	amtboot "github.com/device-management-toolkit/go-wsman-messages/v2/pkg/wsman/amt/boot"
	"github.com/device-management-toolkit/go-wsman-messages/v2/pkg/wsman/cim/boot"
	"github.com/device-management-toolkit/go-wsman-messages/v2/pkg/wsman/cim/power"
	"github.com/device-management-toolkit/go-wsman-messages/v2/pkg/wsman/client"
)

type found = map[string]any

func main() {
	address, pin, user, password, command := os.Args[1], os.Args[2], os.Args[3], os.Args[4], os.Args[5]
	amt := wsman.NewMessages(client.Parameters{
		Target: "amt", Username: user, Password: password, UseDigest: true, UseTLS: true, Transport: transport(address, pin),
	})
	commands := map[string]func(wsman.Messages) found{"read": read, "off": off, "pxe": pxe}
	if err := json.NewEncoder(os.Stdout).Encode(commands[command](amt)); err != nil {
		panic(err)
	}
}

// Intel's client always dials port 16993, so this leads it to the simulator's. The suites are those that it adds for AMT.
func transport(address, pin string) *http.Transport {
	return &http.Transport{
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, network, address)
		},
		TLSClientConfig: &tls.Config{
			InsecureSkipVerify: true,
			CipherSuites:       []uint16{tls.TLS_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_RSA_WITH_AES_128_CBC_SHA, tls.TLS_RSA_WITH_AES_256_CBC_SHA},
			VerifyConnection: func(state tls.ConnectionState) error {
				if seen := fmt.Sprintf("%x", sha256.Sum256(state.PeerCertificates[0].Raw)); seen != pin {
					return fmt.Errorf("the certificate is %s", seen)
				}
				return nil
			},
		},
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	return value
}

func read(amt wsman.Messages) found {
	state := must(amt.CIM.AssociatedPowerManagementService.Get()).Body.AssociatedPowerManagementService
	list := must(amt.CIM.ServiceAvailableToElement.Enumerate()).Body.EnumerateResponse.EnumerationContext
	listed := must(amt.CIM.ServiceAvailableToElement.Pull(list)).Body.PullResponse.AssociatedPowerManagementService
	list = must(amt.AMT.EthernetPortSettings.Enumerate()).Body.EnumerateResponse.EnumerationContext
	wired := must(amt.AMT.EthernetPortSettings.Pull(list)).Body.PullResponse.EthernetPortItems[0]
	log := []string{}
	for _, event := range must(amt.AMT.MessageLog.GetRecords(1, 390)).Body.GetRecordsResponse.RefinedEventData {
		log = append(log, event.Description)
	}
	return found{
		"power":      state.PowerState,
		"offered":    state.AvailableRequestedPowerStates,
		"listed":     listed[0].PowerState,
		"saving":     must(amt.IPS.PowerManagementService.Get()).Body.GetResponse.OSPowerSavingState,
		"guid":       must(amt.CIM.ComputerSystemPackage.Get()).Body.GetResponse.PlatformGUID,
		"serial":     must(amt.CIM.Chassis.Get()).Body.PackageResponse.SerialNumber,
		"mode":       must(amt.AMT.SetupAndConfigurationService.Get()).Body.GetResponse.ProvisioningMode.String(),
		"bootReason": must(amt.IPS.HostBootReason.Get()).Body.GetResponse.Reason,
		"mac":        wired.MACAddress,
		"linkPolicy": wired.LinkPolicy,
		"log":        log,
	}
}

func request(amt wsman.Messages, state power.PowerState) any {
	return must(amt.CIM.PowerManagementService.RequestPowerStateChange(state)).Body.RequestPowerStateChangeResponse.ReturnValue
}

func off(amt wsman.Messages) found {
	return found{"returned": []any{request(amt, power.PowerOffHard)}}
}

func pxe(amt wsman.Messages) found {
	now := must(amt.AMT.BootSettingData.Get()).Body.BootSettingDataGetResponse
	cleared := must(amt.CIM.BootConfigSetting.ChangeBootOrder("")).Body.ChangeBootOrder_OUTPUT.ReturnValue
	must(amt.AMT.BootSettingData.Put(amtboot.BootSettingDataRequest{InstanceID: now.InstanceID, ElementName: now.ElementName}))
	role := must(amt.CIM.BootService.SetBootConfigRole("Intel(r) AMT: Boot Configuration 0", 1)).Body.SetBootConfigRole_OUTPUT.ReturnValue
	order := must(amt.CIM.BootConfigSetting.ChangeBootOrder(boot.PXE)).Body.ChangeBootOrder_OUTPUT.ReturnValue
	return found{"returned": []any{cleared, role, order, request(amt, power.PowerOn)}}
}
